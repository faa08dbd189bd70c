//go:build integration

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// The curios of the slipway are values and errors that two versions of Go may spell differently. Journals and idempotency
// keys have hashes of inputs, so another spelling could park a run or refuse a retry. Never change what they store or ask for.

// plainCurio has only types that Holdfast can encode without encoding/json.
type plainCurio struct {
	Texts   []string
	Floats  []float64
	Singles []float32
	ByText  map[string]int
	Times   []time.Time
	Bytes   []byte
	NoList  []int
	NoMap   map[string]int
	Omitted omissions
}

type omissions struct {
	Text    string    `json:",omitempty"`
	Number  int       `json:",omitempty"`
	Flag    bool      `json:",omitempty"`
	List    []int     `json:",omitempty"`
	Pointer *string   `json:",omitempty"`
	Time    time.Time `json:",omitzero"`
}

type curio struct {
	Plain     plainCurio
	ByNumber  map[int]string
	ByAddress map[netip.Addr]bool
	Raw       json.RawMessage
	Number    json.Number
	Any       any
	Array     [2]byte
	Pause     time.Duration
	Quoted    int64  `json:",string"`
	Twice     string `json:"<twice>,string"`
	Padding   string
}

var curiousTexts = []string{"\ufffd", `\ufffd`, "\u2028\u2029", `<a href="/">&'`, "\x00\x01\b\f\n\r\t\x1f\x7f", "é\uffff", "é\U0001f6a2"}

// curioPaddings give inputs that a step keeps whole, and those of which it keeps only a hash.
var curioPaddings = []int{0, 5000}

func newPlainCurio() plainCurio {
	c := plainCurio{
		Texts:   curiousTexts,
		Floats:  []float64{math.Copysign(0, -1), 0.1, 1e-6, 1e-7, 1e20, 1e21, math.MaxFloat64, math.SmallestNonzeroFloat64},
		Singles: []float32{0.1, 1e-7, 1e21, math.MaxFloat32},
		ByText:  map[string]int{},
		Times: []time.Time{{}, time.Date(2026, 1, 2, 3, 4, 5, 60, time.UTC),
			time.Date(9999, 12, 31, 0, 0, 0, 0, time.FixedZone("", -(3*60+7)*60))},
		Bytes:   []byte{0xfb, 0xff},
		Omitted: omissions{Pointer: new("")},
	}
	for n, text := range curiousTexts {
		c.ByText[text] = n
	}
	return c
}

func newCurio(padding int) curio {
	return curio{
		Plain:     newPlainCurio(),
		ByNumber:  map[int]string{-1: "a", 9: "b", 10: "c"},
		ByAddress: map[netip.Addr]bool{netip.IPv6Loopback(): true, netip.IPv4Unspecified(): false},
		Raw:       json.RawMessage(`{ "z": [1.0, 1E+2, -0], "a": "\u00e9\/\uFFFD<` + "\u2028\ufffd" + `" }`),
		Number:    "1.50e+3",
		Any:       map[string]any{"\ufffd": []any{nil, 1e-7, "<\u2028"}},
		Array:     [2]byte{1, 2},
		Pause:     time.Second,
		Quoted:    math.MinInt64,
		Twice:     "<\ufffd\b>",
		Padding:   strings.Repeat("x", padding),
	}
}

// wantCurio returns an error unless a value has come back whole. Encoding compacts raw JSON, so only its meaning counts.
func wantCurio(got curio, padding int) error {
	want := newCurio(padding)
	var gotRaw, wantRaw any
	err := errors.Join(json.Unmarshal(got.Raw, &gotRaw), json.Unmarshal(want.Raw, &wantRaw))
	want.Raw = got.Raw
	if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotRaw, wantRaw) {
		return fmt.Errorf("got %+v with %v, want %+v with %v", got, gotRaw, want, wantRaw)
	}
	return err
}

type showcase struct {
	Count  int
	Last   curio
	ByText holdfast.Map[string, plainCurio]
}

// waybill has a field whose path in a decoding error differs between versions of encoding/json.
type waybill[T any] struct{ Lines []struct{ Count T } }

var (
	showcases = holdfast.NewEntity[showcase]("showcase")
	exhibit   = holdfast.NewUpdate[curio, int](showcases, "exhibit")
	admire    = holdfast.NewRead[holdfast.Void, curio](showcases, "admire")
	appraise  = holdfast.NewWorkflow[curio, curio]("appraise")
	burnish   = holdfast.NewActivity[curio, curio]("burnish")
	dust      = holdfast.NewActivity[plainCurio, plainCurio]("dust")

	// Callers use the two wrong declarations of this handler, as another program might.
	endorse         = holdfast.NewUpdate[waybill[int], waybill[int]](showcases, "endorse")
	endorseBadInput = holdfast.NewUpdate[waybill[string], waybill[int]](holdfast.NewEntity[showcase]("showcase"), "endorse")
	endorseBadReply = holdfast.NewUpdate[waybill[int], waybill[string]](holdfast.NewEntity[showcase]("showcase"), "endorse")
)

func curiosApp() *holdfast.App {
	return holdfast.NewApp("curios",
		exhibit.Handle(func(ctx *holdfast.UpdateContext[showcase], c curio) (int, error) {
			ctx.State.Count++
			ctx.State.Last = c
			for _, text := range curiousTexts {
				ctx.State.ByText.Put(text, c.Plain)
			}
			return ctx.State.Count, nil
		}),
		admire.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[showcase]) (curio, error) {
			for _, text := range curiousTexts {
				if got, _ := ctx.State.ByText.Get(text); !reflect.DeepEqual(got, newPlainCurio()) {
					return curio{}, errLost.Withf("entry %q is %+v", text, got)
				}
			}
			return ctx.State.Last, nil
		})),
		endorse.Handle(func(_ *holdfast.UpdateContext[showcase], w waybill[int]) (waybill[int], error) { return w, nil }),
		appraise.Handle(func(_ *holdfast.WorkflowContext, c curio) (curio, error) { return c, nil }).Retain(ages),
		burnish.Handle(func(_ context.Context, c curio) (curio, error) { return c, nil }),
		dust.Handle(func(_ context.Context, c plainCurio) (plainCurio, error) { return c, nil }))
}

// passCurios gives new values and recorded results to steps of each sort.
func (f *fitting) passCurios(ctx *holdfast.WorkflowContext) error {
	_, err := dust.Call(ctx, newPlainCurio())
	for _, padding := range curioPaddings {
		c, remote := burnish.Call(ctx, newCurio(padding))
		c, local := burnish.Call(ctx, c, holdfast.Local())
		c, step := holdfast.Step(ctx, "keep", func(context.Context) (curio, error) { return c, nil })
		c, child := appraise.Call(ctx, "", c)
		_, call := exhibit.Call(ctx, f.name(), c)
		err = errors.Join(err, remote, local, step, child, call, wantCurio(c, padding))
	}
	return errors.Join(err, f.wait(ctx))
}

// sendBadInput gets a decoding error that the journal records.
func (f *fitting) sendBadInput(ctx *holdfast.WorkflowContext) error {
	_, err := endorseBadInput.Call(ctx, f.name(), waybill[string]{Lines: []struct{ Count string }{{"one"}}})
	return f.passError(ctx, err)
}

// readBadReply gets a decoding error that each replay makes anew.
func (f *fitting) readBadReply(ctx *holdfast.WorkflowContext) error {
	_, err := endorseBadReply.Call(ctx, f.name(), waybill[int]{Lines: []struct{ Count int }{{1}}})
	return f.passError(ctx, err)
}

// sendBadText has inputs that are refused: a text that is cut inside a character, and a number that JSON lacks.
func (f *fitting) sendBadText(ctx *holdfast.WorkflowContext) error {
	_, text := burnish.Call(ctx, curio{Padding: "Grüße"[:3]})
	_, number := dust.Call(ctx, plainCurio{Floats: []float64{math.NaN()}})
	if text == nil || number == nil {
		return f.passError(ctx, nil)
	}
	return f.passError(ctx, errors.Join(text, number))
}

// passError makes the text of an error the input of a step, as a run does that reports a failure.
func (f *fitting) passError(ctx *holdfast.WorkflowContext, failure error) error {
	if failure == nil {
		return errors.Join(errLost.Withf("a bad value was accepted"), f.wait(ctx))
	}
	f.book["error"] = failure.Error()
	_, err := wrap.Call(ctx, crateOf(failure.Error()))
	return errors.Join(err, f.wait(ctx))
}

var curioLegs = []string{"curios", "bad-input", "bad-text", "bad-reply"}

func (v stevedore) fillCurios() {
	v.t.Helper()
	for _, leg := range curioLegs {
		v.startFitting("refit", leg)
		v.awaitNotes(leg + " waits")
	}
	v.requestCurios()
}

// requestCurios makes requests whose repeats must count as the same.
func (v stevedore) requestCurios() {
	v.t.Helper()
	c := v.Client().With(v.t.Context())
	for _, padding := range curioPaddings {
		key := fmt.Sprint(v.key, "-curio-", padding)
		count, update := exhibit.Call(c, key, newCurio(padding), holdfast.IdempotencyKey(key))
		state, read := admire.Call(c, key, holdfast.None)
		result, run := appraise.Call(c, key, newCurio(padding))
		if err := errors.Join(update, read, run, wantCurio(state, padding), wantCurio(result, padding)); err != nil || count != 1 {
			v.t.Errorf("%s: got %d updates and %v, want one", key, count, err)
		}
	}
}

func (v stevedore) finishCurios() {
	v.t.Helper()
	v.requestCurios()
	for _, leg := range curioLegs {
		v.refloat("refit", leg, "end")
		v.wantFitted("refit", leg, nil)
	}
	v.await("entities/showcase/KEY-curios", `"Count":2`)
}
