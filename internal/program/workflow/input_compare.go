package workflow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets the input of a step fit its journal in spite of three harmless differences: an address that names another
// affinity, the time zone or rounding of another machine, and a varying field. The comparison itself is in input.go.

// Affinities. An input gets the affinities that its addresses may have named when a step recorded it.

// withoutAffinities returns a text whose addresses name no affinity.
func withoutAffinities(text []byte) []byte { return value.WithAffinity(text, nil, nil) }

type movesKey struct{}

// withMoves returns a context with the recorded moves, for the execution of a journal.
func withMoves(ctx context.Context, log *msg.FieldLog) context.Context {
	if moves := log.Moves(); len(moves) > 0 {
		return context.WithValue(ctx, movesKey{}, moves)
	}
	return ctx
}

// formerTexts returns a text as it was before each move in ctx, the latest first.
func formerTexts(ctx context.Context, text []byte) (texts [][]byte) {
	moves, _ := ctx.Value(movesKey{}).([]msg.Move)
	for _, move := range slices.Backward(moves) {
		for _, former := range move {
			text = value.WithAffinity(text, quoted(former.Kind), quoted(former.Affinity))
		}
		texts = append(texts, text)
	}
	return texts
}

// quoted returns a name in JSON, or nil if it is empty.
func quoted(name string) []byte {
	if name == "" {
		return nil
	}
	text, _ := json.Marshal(name) // each string has a JSON form
	return text
}

// placementsMax bounds the kinds and the affinities that fitsPlacement tries. A move changes few.
const placementsMax = 8

// fitsPlacement reports whether an input fits in a form that it may have had before a move, for a step of which the journal has only
// hashes and an outline. The text itself and its formerTexts come first. Earlier releases recorded no moves, so guesses
// follow, which give one kind or all of them no affinity, or one that either text names.
// It is no iterator, because that would move the hasher of every step to the heap.
func fitsPlacement(ctx context.Context, text, outline []byte, fits func([]byte) bool) bool {
	named := value.AddressKinds(text)
	if len(named) == 0 {
		return false
	}

	// Collect the names for the guesses. Nil stands for all kinds, and for no affinity.
	kinds, affinities := [][]byte{nil}, [][]byte{nil}
	for _, kind := range named {
		kinds = withName(kinds, kind)
	}
	for _, source := range [][]byte{outline, text} {
		for _, affinity := range value.Affinities(source) {
			affinities = withName(affinities, affinity)
		}
	}

	if fits(text) || slices.ContainsFunc(formerTexts(ctx, text), fits) {
		return true
	}
	for _, kind := range kinds {
		for _, affinity := range affinities {
			if fits(value.WithAffinity(text, kind, affinity)) {
				return true
			}
		}
	}
	return false
}

func withName(names [][]byte, name []byte) [][]byte {
	if len(names) > placementsMax || slices.ContainsFunc(names, func(known []byte) bool { return bytes.Equal(known, name) }) {
		return names
	}
	return append(names, name)
}

// Differences between machines. Unchanged code has to replay in another time zone, or on another processor
// (docs/design/changing-workflows.md#time-zones-and-rounding).

// Typed is the Go type of an input.
type Typed interface {
	// ValueType returns the type by which its JSON is compared.
	ValueType() *value.Type
}

// typedInput is an input with its Go type.
type typedInput struct {
	step msg.StepNumber
	body []byte
	typ  Typed
}

// OfferInputType tells a replay where the next step's input has times and floats. This is for receivers without an
// InputType, such as topics. Giving them one would change the hashes that their steps store.
func (x *Context) OfferInputType(body []byte, typ Typed) {
	if r := x.live(); r.cursor.Replaying() {
		r.typed = &typedInput{r.cursor.Steps() + 1, body, typ}
	}
}

// offeredType returns the type that was offered for an input, or nil.
func (r *run) offeredType(input msg.Payload) *value.Type {
	if r.typed == nil || r.typed.step != r.cursor.Steps() || !bytes.Equal(r.typed.body, input.Body) {
		return nil
	}
	return r.typed.typ.ValueType()
}

func (c *comparison) differences(old, now value.Value) iter.Seq[value.Difference] {
	return value.DifferencesAs(cmp.Or(c.typ.Type(), c.offered), old, now)
}

// hasOnlyDrifted reports whether two inputs differ outside of their varying fields, and only as machines make them differ.
func (c *comparison) hasOnlyDrifted(old, now value.Value) (drifted bool) {
	for d := range c.differences(old, now) {
		if c.typ.Varies().Covers(d.Field) {
			continue
		}
		if !d.Drift {
			return false
		}
		drifted = true
	}
	return drifted
}

// Varying fields. These are left out of an input's comparison with the journal. A step that keeps its input needs nothing for that.
// A larger one has the hash of the other fields as its ValueHash. See docs/design/changing-workflows.md#varying-fields.

// keepVarying is keepInput for a large input with varying fields. Its outline has them all the same,
// because an erasure recognises a child by it.
func (r *run) keepVarying(step *msg.Step, typ InputType, input msg.Payload, hash hasher) {
	v, readable := r.readInput(typ, input, false)
	if readable && input.ContentType == "" {
		step.Input.Body = value.Outline(v, msg.StepInputMax)
	}
	if readable {
		step.ValueHash = hash(msg.Payload{Body: typ.Varies().Rest(v)})
	}
}

// varyingOutline compares an input with the outline of a step whose ValueHash differs, as it does if other fields were
// varying at its time. Only the hashes have the options of a message, so they cannot be told from its input then.
func (c *comparison) varyingOutline(old, now value.Value) {
	if !c.values(old, c.outlineLike(old, now)) && !c.to.Activity {
		c.run.differ(c.mismatch("another option, or its large input was recorded before Varies", "an option"))
	}
}

// outlineLike returns an input in which the same parts are replaced as in the recorded one.
func (c *comparison) outlineLike(old, now value.Value) value.Value {
	outline, _ := value.Of(value.OutlineLike(now, old), c.typ.Type())
	return outline
}
