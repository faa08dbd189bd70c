//go:build integration

package server

import (
	"encoding/json"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// Goal: a check fails before a deployment whose migration would get wrong entries. Method: versions of one kind are
// deployed in turn on one directory.

type priceList[V any] struct{ Items holdfast.Map[string, V] }

// priceListApp has an update that sets the fields in its input.
func priceListApp[V any](o holdfast.EntityOptions[priceList[V]]) *holdfast.App {
	lists := holdfast.NewEntity[priceList[V]]("prices")
	patch := holdfast.NewUpdate[json.RawMessage, holdfast.Void](lists, "patch")
	return holdfast.NewApp("prices", lists.Options(o), patch.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[priceList[V]], in json.RawMessage) error {
		return json.Unmarshal(in, &ctx.State)
	})))
}

func copyingPrices[V any](version int) *holdfast.App {
	return priceListApp(holdfast.EntityOptions[priceList[V]]{Version: version, Migrate: func(_ int, state []byte) (s priceList[V], err error) {
		err = json.Unmarshal(state, &s)
		return s, err
	}})
}

func TestCheckFailsForEntriesThatAMigrationWouldMisread(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	patch := func(app *holdfast.App, body string) {
		t.Helper()
		s := startServer(t, Config{DataDir: dir, App: app, Partitions: 2}).waitReady()
		s.does("POST entities/prices/k/patch " + body)
		if err := s.end(); err != nil {
			t.Fatal(err)
		}
	}
	patch(priceListApp(holdfast.EntityOptions[priceList[feeInCents]]{}), `{"Items":{"a":{"Cents":5}}}`)
	wantFindings(t, checked(t, copyingPrices[feeInCents](1), 0, "--data", dir))
	wantFindings(t, checked(t, copyingPrices[feeAsAmount](1), 1, "--data", dir), "k: the state (version 0) cannot be read by code of version 1: a field looks renamed")

	lazy := priceListApp(holdfast.EntityOptions[priceList[feeInCents]]{Version: 1, MigrateEntry: func(int, string, []byte) (any, error) { return feeInCents{500}, nil }})
	patch(lazy, `{}`)
	wantFindings(t, checked(t, copyingPrices[feeInCents](2), 1, "--data", dir),
		"k: the state (version 1) cannot be read by code of version 2: field Items: an entry of version 0 was never converted")
	wantFindings(t, checked(t, copyingPrices[feeInCents](1), 1, "--data", dir), "k: the state (version 1) cannot be read by code of version 1: entry")

	patch(lazy, `{"Items":{"a":{"Cents":500}}}`)
	wantFindings(t, checked(t, copyingPrices[feeInCents](2), 0, "--data", dir))
}
