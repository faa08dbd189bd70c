package workflow

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file records the inputs of steps, and compares them with those of later code. Equal bytes
// are the usual case, and cost one hash. See docs/design/changing-workflows.md#inputs-are-compared-by-value.

// Receiver names the code that gets the input of a step: a handler of a kind, an event, which has
// no kind, or an activity.
type Receiver struct {
	Kind, Name string
	Activity   bool
}

// InputType is the type of a receiver's input.
type InputType interface {
	// Type returns the type by which its JSON is compared.
	Type() *value.Type
	// JSON returns an input that has another encoding as JSON. If exact is set, that must have all of the value.
	JSON(p msg.Payload, exact bool) ([]byte, error)
	// Varies returns the parts that are not compared.
	Varies() value.Mask
	// ForOtherGo returns the JSON of an input as a build with the other release of Go writes it.
	ForOtherGo(body []byte) []byte
}

// untyped is the InputType of a receiver that the program does not know.
type untyped struct{}

func (untyped) Type() *value.Type                      { return nil }
func (untyped) JSON(msg.Payload, bool) ([]byte, error) { return nil, errors.ErrUnsupported }
func (untyped) Varies() value.Mask                     { return nil }
func (untyped) ForOtherGo(body []byte) []byte          { return body }

// hasher returns the hash of a step's request with an input.
type hasher func(input msg.Payload) msg.Fingerprint

// addStepWith is addStep for a request with an input.
func (r *run) addStepWith(w *journal.Request, to Receiver, input msg.Payload, hash hasher) (msg.StepNumber, *msg.Step) {
	number, step := r.nextStep(w)
	switch {
	case !r.cursor.Replaying():
		r.keepInput(step, to, input, hash)
	case step.Hash == hash(input):
		// The request has the recorded bytes. This is the usual case of a replay.
	case r.takeRecordedName(step, w, &to) && step.Hash == hash(input):
		// The journal has another name of the same handler.
	case takeRecordedKind(step, w) && step.Hash == hash(input):
		// The child's workflow has moved to another application, or back.
	case step.Kind != w.Kind || step.Name != w.Text() || invariant.Mutated(invariant.CompareBytes):
		r.failMismatch(journal.StepText(step.Kind, step.Name), w)
	case input.ContentType != "" && step.ValueHash == hash(unordered(input)):
		// A codec has written the same bytes in another order, as it may for a map.
	default:
		c := comparison{run: r, step: step, to: to, typ: r.runtime.inputType(to), offered: r.offeredType(input)}
		c.inputs(input, hash)
	}
	return number, step
}

// A JSON input that is somewhat larger than msg.StepInputMax is kept whole, too: its outline costs more than all else in
// its step, and its bytes are in the same record already. See docs/design/changing-workflows.md#inputs-are-compared-by-value.
const (
	wholeInputMax = 4 << 10 // bytes; an order with some dozens of lines
	wholeStepsMax = 64      // × 3 KiB: a journal grows by 192 KiB at most, so long runs cost what they did
)

// keepsWhole reports whether the newest step keeps all of its input. An erasure by an earlier release
// would take a larger one for an outline.
func (r *run) keepsWhole(input msg.Payload) bool {
	size := len(input.Body)
	if size <= msg.StepInputMax {
		return true
	}

	// An outline costs much CPU time, so the first steps of a run keep larger JSON inputs too
	// (docs/design/changing-workflows.md#inputs-are-compared-by-value).
	return size <= wholeInputMax && r.cursor.Steps() <= wholeStepsMax && r.writer.Facts() && input.ContentType == ""
}

// keepInput sets the input and the hash of a new step.
func (r *run) keepInput(step *msg.Step, to Receiver, input msg.Payload, hash hasher) {
	step.Hash, step.InputBytes = hash(input), uint64(len(input.Body))

	// A step that cannot keep its whole input gets a second hash, by which a
	// replay recognises the same value in other bytes.
	if r.keepsWhole(input) {
		step.Input = input
	} else if typ := r.runtime.inputType(to); len(typ.Varies()) > 0 {
		r.keepVarying(step, typ, input, hash)
	} else if input.ContentType == "" {
		if outline, canonical, ok := value.Summary(withoutAffinities(input.Body), typ.Type(), msg.StepInputMax); ok {
			step.Input.Body, step.ValueHash = outline, hash(msg.Payload{Body: canonical})
		}
	} else if v, ok := r.readInput(typ, input, !mayHaveAddress(input)); ok {
		// A codec may write other bytes for the same value, so the hash is that of its JSON.
		step.ValueHash = hash(msg.Payload{Body: v.Bytes()})
	} else {
		step.ValueHash = hash(unordered(input))
	}
}

// unordered stands for an input whose value has no exact JSON. It is the same for any order of a map's entries.
func unordered(input msg.Payload) msg.Payload {
	var counts [256]int
	for _, b := range input.Body {
		counts[b]++
	}
	return msg.Payload{ContentType: input.ContentType, Body: fmt.Append(nil, counts)}
}

func (r *Runtime) inputType(to Receiver) InputType {
	if r.config.InputType != nil {
		if t := r.config.InputType(to); t != nil {
			return t
		}
	}
	return untyped{}
}

// comparison compares a recorded step with a request for it that has another hash.
type comparison struct {
	run  *run
	step *msg.Step
	to   Receiver
	typ  InputType

	offered *value.Type // see OfferInputType; may be nil
}

// inputs compares an input with a step that has another hash, and notes the differences. The step's Hash covers both its
// input and its options, so either may have changed. An empty case means that the input fits.
func (c *comparison) inputs(input msg.Payload, hash hasher) {
	step := c.step
	now, readable := c.run.readInput(c.typ, input, false)
	old, kept := c.run.readInput(c.typ, step.Input, false)

	// The recorded input gives the recorded hash only if the step has kept all of it, and the options are unchanged.
	whole := step.Hash == hash(step.Input)
	varies := c.typ.Varies()

	switch {
	case varies.CoversAll() && (whole || c.to.Activity):
		// All of the input may vary, and no option differs. The hash of an activity has no options.
	case readable && step.ValueHash == hash(msg.Payload{Body: now.Bytes()}):
		// The input has the same value in other bytes.
	case readable && len(varies) > 0 && step.ValueHash == hash(msg.Payload{Body: varies.Rest(now)}):
		// Only fields that may vary differ.
	case input.ContentType == "" && step.Hash == hash(msg.Payload{Body: c.typ.ForOtherGo(input.Body)}):
		// A build with the other release of Go has recorded the step.
	case c.fitsFormerInput(input, hash):
	case c.fitsWithoutLaterFields(input, hash):
	case !whole && c.fitsEarlierPlacement(input, hash):
	case step.InputBytes == 0 && len(input.Body) == 0:
		// Neither side has an input, so an option differs.
		c.options()
	case step.InputBytes == 0 && whole && now.String() == "{}":
		// The input has got its first fields, and all of them are zero.
	case !readable || !kept || (len(step.Input.Body) == 0 && !whole):
		// One of the two values is not available, as in a step from before journals kept inputs.
		c.hashes(input, now, hash)
	case whole:
		c.values(old, now)
	case step.InputBytes <= uint64(len(step.Input.Body)):
		// The step has its whole input, which no longer gives its hash. So an option differs, and perhaps the input too.
		c.values(old, now)
		c.options()
	case len(varies) > 0:
		c.varyingOutline(old, now)
	case c.hasOnlyDrifted(old, c.outlineLike(old, now)):
		// A time or a float with more digits leaves less room, so a fresh outline might replace other parts.
	default:
		// The step has only an outline. If the outlines show no difference, report the options.
		if outline, _ := value.Of(value.Outline(now, msg.StepInputMax), c.typ.Type()); !c.values(old, outline) {
			c.options()
		}
	}
}

// readInput returns the value of an input. It discards the turn if the codec is unavailable.
func (r *run) readInput(typ InputType, p msg.Payload, exact bool) (v value.Value, ok bool) {
	if p.ContentType != "" {
		text, err := typ.JSON(p, exact)
		if program.IsOutage(err) {
			r.fail(err)
		}
		if err != nil {
			return v, false
		}
		p.Body = text
	}
	return value.Of(withoutAffinities(p.Body), typ.Type())
}

// mayHaveAddress reports whether a move could change the bytes of a codec's input, through the affinity of an address.
func mayHaveAddress(p msg.Payload) bool { return bytes.Contains(p.Body, []byte("Handler")) }

// formerInput is an input, with the function that encodes its value as earlier code may have.
type formerInput struct {
	body   []byte
	encode func() ([]byte, error)
}

// OfferFormerInput lets the next step with an input fit a journal that has another encoding of it. This is for
// receivers without an InputType, such as topics.
func (x *Context) OfferFormerInput(body []byte, encode func() ([]byte, error)) {
	if r := x.live(); r.cursor.Replaying() {
		r.former = &formerInput{body, encode}
	}
}

func (c *comparison) fitsFormerInput(input msg.Payload, hash hasher) bool {
	former := c.run.former
	if former == nil || !bytes.Equal(former.body, input.Body) {
		return false
	}
	body, err := former.encode()
	return err == nil && c.step.Hash == hash(msg.Payload{Body: body})
}

// fitsWithoutLaterFields reports whether an input differs from the step only in fields that Definition.InputAsOf removes.
func (c *comparison) fitsWithoutLaterFields(input msg.Payload, hash hasher) bool {
	r := c.run
	if r.definition.InputAsOf == nil {
		return false
	}
	narrowed := r.definition.InputAsOf(c.to, input, r.fieldLog, r.now)
	if bytes.Equal(narrowed.Body, input.Body) {
		return false
	}

	valueHash := func(p msg.Payload) msg.Fingerprint {
		if v, ok := r.readInput(c.typ, p, false); ok {
			p.Body = c.typ.Varies().Rest(v)
		}
		return hash(p)
	}

	// A step that keeps its whole input has no ValueHash, so compute one.
	whole := c.step.Hash == hash(c.step.Input)
	recorded := c.step.ValueHash
	if whole {
		recorded = valueHash(c.step.Input)
	}
	if recorded == valueHash(narrowed) {
		return true
	}

	// Another machine may have recorded the step.
	old, kept := r.readInput(c.typ, c.step.Input, false)
	now, readable := r.readInput(c.typ, narrowed, false)
	outlined := c.step.InputBytes > uint64(len(c.step.Input.Body))
	return kept && readable && (whole || outlined) && c.hasOnlyDrifted(old, c.outlineLike(old, now))
}

// fitsEarlierPlacement reports whether an input has the hashes of the step if its addresses name other
// affinities. Earlier releases have included those in both hashes.
func (c *comparison) fitsEarlierPlacement(input msg.Payload, hash hasher) bool {
	if input.ContentType != "" {
		return false
	}
	return fitsPlacement(c.run.context, input.Body, c.step.Input.Body, func(text []byte) bool {
		return c.step.Hash == hash(msg.Payload{Body: text}) || c.step.ValueHash == hash(msg.Payload{Body: value.Canonical(text, c.typ.Type())})
	})
}

// values notes the differences between two inputs outside of their varying fields, and reports whether there are any.
func (c *comparison) values(old, now value.Value) (differ bool) {
	for d := range c.differences(old, now) {
		if c.typ.Varies().Covers(d.Field) {
			continue
		}
		differ = true
		if d.Drift || c.isAlias(d) {
			continue
		}

		m := c.mismatch("another input", cmp.Or(d.Field, "the input"))
		m.Field = cmp.Or(d.Path, "the input")
		m.Old = d.Old
		m.New = d.New

		// A field that the code has dropped on purpose may be missing.
		if drops := c.run.definition.Drops; d.New != journal.NoValue || drops == nil || !drops(c.to, d.Field) {
			c.run.differ(m)
		}
	}
	return differ
}

// hashes compares an input with a step that has only a hash.
func (c *comparison) hashes(input msg.Payload, now value.Value, hash hasher) {
	r, m := c.run, c.mismatch("another input", "the input")
	if r.cursor.Differences.Has(m.Cause) {
		return
	}

	// Added or moved fields change the bytes of an equal value. Search for an earlier spelling that has the step's hash.
	fits := func(body []byte) bool {
		return c.step.Hash == hash(msg.Payload{ContentType: input.ContentType, Body: body})
	}
	if input.ContentType == "" && r.layouts.Find(input.Body, c.typ.Type(), fits) {
		return
	}

	m.New = fmt.Sprintf("%d bytes", len(input.Body))
	if outline := value.Outline(now, inputShownMax); len(outline) > 0 {
		m.New = string(outline)
	}
	r.differ(m)
}

// inputShownMax bounds the bytes of an input in an error.
const inputShownMax = 300

func (c *comparison) options() {
	c.run.differ(c.mismatch("another delay, deadline, header or other option", "an option"))
}

func (c *comparison) mismatch(with, what string) *Mismatch {
	text := journal.StepText(c.step.Kind, c.step.Name)
	receiver := strings.TrimSpace(c.to.Kind + " " + c.to.Name)
	return &Mismatch{Step: c.run.cursor.Steps(), Recorded: text + " with " + with, Asked: text, Cause: what + " of " + journal.StepText(c.step.Kind, receiver)}
}

// recordedTime returns the time of a recorded timer for which the code now names another.
func (r *run) recordedTime(step *msg.Step, w journal.Request) msg.Time {
	due, err := time.Parse(time.RFC3339Nano, step.Name)
	if err != nil {
		return w.Due
	}
	r.differ(&Mismatch{Step: r.cursor.Steps(), Recorded: "a timer with another time", Asked: "a timer",
		Field: "its time", Old: step.Name, New: w.Text(), Cause: "the time of a timer"})
	return msg.TimeOf(due)
}
