//go:build integration

package server

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// storedPrices returns a directory with one price list, whose only entry has 5 cents.
func storedPrices(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	logOfPatch(t, dir, priceListApp(holdfast.EntityOptions[priceList[feeInCents]]{}), `{"Items":{"a":{"Cents":5}}}`)
	return dir
}

// logOfPatch starts a server, updates the price list, and returns the server's log.
func logOfPatch(t *testing.T, dir string, app *holdfast.App, body string) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	s := startServer(t, Config{DataDir: dir, App: app, Partitions: 2, Logger: slog.New(slog.NewTextHandler(file, nil))}).waitReady()
	s.does("POST entities/prices/k/patch " + body)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	return string(readGolden(t, file.Name()))
}

func TestCheckFailsForAMapThatMigrateLeavesOut(t *testing.T) {
	t.Parallel()
	dir := storedPrices(t)
	migrating := func(write func(*priceList[feeInCents])) *holdfast.App {
		return priceListApp(holdfast.EntityOptions[priceList[feeInCents]]{Version: 1, Migrate: func(int, []byte) (s priceList[feeInCents], _ error) {
			write(&s)
			return s, nil
		}})
	}
	const emptied = "k: Migrate returns field Items empty"
	wantFindings(t, checked(t, migrating(func(*priceList[feeInCents]) {}), 1, "--data", dir), emptied)
	wantFindings(t, checked(t, migrating(func(s *priceList[feeInCents]) { s.Items.Clear() }), 0, "--data", dir), emptied)
}

func TestAStartDoesNotWarnOfFieldsThatMigrateEntryReads(t *testing.T) {
	t.Parallel()
	const warning = "stored data has no code"
	options := holdfast.EntityOptions[priceList[feeAsAmount]]{Version: 1, MigrateEntry: func(int, string, []byte) (any, error) {
		return json.RawMessage(`{"Amount":5}`), nil
	}}
	dir := storedPrices(t)
	for start := range 2 {
		if log := logOfPatch(t, dir, priceListApp(options), `{}`); strings.Contains(log, warning) {
			t.Errorf("start %d: got a warning:\n%s", start, log)
		}
	}
	logOfPatch(t, dir, priceListApp(options), `{"Items":{"a":{"Amount":6,"Tax":1}}}`)
	if log := logOfPatch(t, dir, priceListApp(options), `{}`); !strings.Contains(log, "Items.Tax") {
		t.Errorf("got no warning of an unknown field in a new entry:\n%s", log)
	}
}
