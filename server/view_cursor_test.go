//go:build integration

package server

import (
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestCursorOfAnotherTypeOfOrderIsRefused(t *testing.T) {
	dir, byKey := t.TempDir(), holdfast.NewView[string, int]("scores")
	app := holdfast.NewApp("tally", tallyApp(), holdfast.Index(tallies, byKey, 1, func(key string, _ tally, rows *holdfast.Rows[string, int]) { rows.Add("all", key, 1) }))
	s := startServer(t, Config{App: app, DataDir: dir, Partitions: 2}).waitReady()
	s.score("all:a", 1)
	s.score("all:b", 2)
	s.awaitView("the view is built", isBuilt)
	var queries []string
	for query, reverse := range map[string]bool{"?after=": false, "?count=true&after=": false, "?reverse=true&after=": true} {
		page, err := byKey.Page(s.Client().With(t.Context()), "all", holdfast.Span[string]{Limit: 1, Reverse: reverse})
		if err != nil {
			t.Fatal(err)
		}
		queries = append(queries, query+page.Next)
		s.expect("GET", "/v1/views/scores/all"+query+page.Next, "", 200, "")
	}
	endAll(t, s)
	s = startServer(t, Config{App: scoreApp(2, nil), DataDir: dir, Partitions: 2}).waitReady()
	s.awaitView("the view is rebuilt", isBuilt)
	for _, query := range queries {
		s.expectWithin("GET", "/v1/views/scores/all"+query, "", 400, "is now ordered by numbers")
	}
	endAll(t, s)
}
