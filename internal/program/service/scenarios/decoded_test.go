//go:build integration

package scenarios

import (
	"net/http"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// Goal: handlers and callers get values of their types, which no other entity shares.

func TestEntitiesDoNotShareTheResultOfInitialOrMigrate(t *testing.T) {
	type settings struct {
		Flags map[string]int
		Items holdfast.Map[string, int]
	}
	defaults := settings{Flags: map[string]int{"a": 1}}
	defaults.Items.Put("b", 2)
	options := migrates(1, func(_ int, _ *withCents, s *settings) { *s = defaults })
	options.Initial = func(string) settings { return defaults }
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[withCents]())
		d.does("POST entities/shelf/old/patch {}")
		d.deploy(shelfApp(options))
		d.does(`POST entities/shelf/old/patch {"Flags":{"old":1}}`, `POST entities/shelf/new/patch {"Flags":{"new":1}}`)
		d.want(showShelf, http.StatusOK, `{"Flags":{"a":1},"Items":{"b":2}}`)
	})
}

func TestTheCopyOfAFirstStateKeepsVolatileFieldsAndEmptyMaps(t *testing.T) {
	type first struct {
		Seen  map[string]int `json:",omitempty"`
		Limit int            `holdfast:"volatile"`
	}
	seen := map[string]int{}
	kind := holdfast.NewEntity[first]("shelf")
	see := holdfast.NewUpdate[void, int](kind, "see").Handle(func(ctx *holdfast.UpdateContext[first], _ void) (int, error) {
		ctx.State.Seen[ctx.Key()]++
		return ctx.State.Limit + len(ctx.State.Seen), nil
	})
	deployed(t, func(d *deployment) {
		d.deploy(holdfast.NewApp("shelves", see, kind.Options(holdfast.EntityOptions[first]{Initial: func(string) first { return first{seen, 70} }})))
		d.want("POST entities/shelf/a/see", http.StatusOK, "71")
		d.want("POST entities/shelf/b/see", http.StatusOK, "71")
	})
}

func TestAResultHasExactlyTheFieldsOfItsEntries(t *testing.T) {
	type lower struct {
		Cents int `json:"cents"`
	}
	state := func(entry string) string {
		return `{"Last":` + entry + `,"Items":{"a":` + entry + `},"Log":[` + entry + `]}`
	}
	const stored = `{"Cents":5,"Fax":"1"}`
	for _, c := range []struct {
		app   *holdfast.App
		entry string
	}{
		{plainShelf[holding[withCents]](holdfast.Drops("Items.Fax", "Log.Fax")), `{"Cents":5}`},
		{plainShelf[holding[withCents]](), `{"Cents":5}`},
		{plainShelf[holding[lower]](), `{"cents":5}`},
		{plainShelf[holding[withFaxAndMemo]](), `{"Cents":5,"Fax":"1","Memo":""}`},
	} {
		deployed(t, func(d *deployment) {
			d.deploy(plainShelf[holding[withFax]]())
			d.does(patchShelf + state(stored))
			d.deploy(c.app)
			d.want(showShelf, http.StatusOK, state(c.entry))
		})
	}
}
