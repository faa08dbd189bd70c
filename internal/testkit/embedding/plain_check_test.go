//go:build integration

package embedding

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/node/check"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Goal: the check passes the long numbers that PlainJSON rounds in an interface, and no others. Method: a state has a number
// in each place, and is checked with other types for them.

const longNumber = int64(1<<62 + 1)

// numbers has a loose value L in many places, and a typed one T after them.
type numbers[L, T any] struct {
	Loose  L `json:"a"`
	Nested []map[string]*struct{ Loose L }
	Open   holdfast.Map[string, L]
	Past   holdfast.List[struct {
		Loose []L
		Typed T
	}]
	Typed T
}

func numbersApp[L, T any](loose L, typed T, options ...holdfast.HandleOption) *holdfast.App {
	kind := holdfast.NewEntity[numbers[L, T]]("numbers", options...)
	fill := holdfast.NewUpdate[string, string](kind, "fill")
	return appOf(fill.Handle(func(ctx *holdfast.UpdateContext[numbers[L, T]], _ string) (string, error) {
		ctx.State.Loose = loose
		ctx.State.Nested = []map[string]*struct{ Loose L }{{"k": {loose}}}
		ctx.State.Open.Put("k", loose)
		ctx.State.Past.Append(struct {
			Loose []L
			Typed T
		}{[]L{loose}, typed})
		ctx.State.Typed = typed
		return "", nil
	}))
}

// checkedFields returns the fields of the warnings and of the problems that an app has with the server's data.
func (r *rig) checkedFields(app *holdfast.App) string {
	code := app.Program().(*service.Program)
	defer code.Close()
	fields := map[bool][]string{}
	c := check.New(check.Config{Program: code, App: code, Report: func(f check.Finding) { fields[f.Warning] = append(fields[f.Warning], f.Field) }})
	client := &http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()

	for partition := range 2 {
		is(r.t, c.Partition(r.t.Context(), check.Pages(r.t.Context(), "http://"+r.Addr(), client, partition)), nil)
	}

	sorted := func(list []string) string { return strings.Join(slices.Sorted(slices.Values(list)), " ") }
	return fmt.Sprintf("warnings: %s; problems: %s", sorted(fields[true]), sorted(fields[false]))
}

func TestCheckOnlyWarnsOfALongNumberThatPlainJSONRounds(t *testing.T) {
	plain := holdfast.WithCodec(holdfast.PlainJSON())
	const onlyWarnings = "warnings: Nested.k.Loose Open Past.Loose; problems: "

	for name, written := range map[string]*holdfast.App{
		"in any":   numbersApp[any](longNumber, longNumber, plain),
		"in int64": numbersApp(longNumber, longNumber, plain),
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t).start(written, onLoopback)
			matches(t, r.send("POST /v1/entities/numbers/n/fill", `""`), "^200")

			equal(t, r.checkedFields(numbersApp(int64(0), int64(0), plain)), "warnings: ; problems: ")
			equal(t, r.checkedFields(numbersApp[any](nil, int64(0), plain)), onlyWarnings)
			equal(t, r.checkedFields(numbersApp[any](nil, 0.0, plain)), "warnings: Open; problems: Past.Typed Typed")
			equal(t, r.checkedFields(numbersApp(0.0, int64(0), plain)), "warnings: ; problems: Nested.k.Loose Open Past.Loose")
			equal(t, r.checkedFields(numbersApp[any](nil, int64(0))), "warnings: ; problems: Nested.k.Loose Open Past.Loose")
		})
	}

	t.Run("in a value within any", func(t *testing.T) {
		app := func() *holdfast.App { return numbersApp[any]([]any{struct{ N int64 }{longNumber}}, 0, plain) }
		r := newRig(t).start(app(), onLoopback)
		matches(t, r.send("POST /v1/entities/numbers/n/fill", `""`), "^200")

		equal(t, r.checkedFields(app()), "warnings: Nested.k.Loose.N Open.N Past.Loose.N; problems: ")
	})
}
