//go:build integration

package server

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

func addressFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestNodeAndExportTakeTheirDatabaseFromAFile(t *testing.T) {
	file := addressFile(t, "\ufeff"+database.ForTest(t).URL()+"\r\n")
	ctx, cancel := context.WithCancel(t.Context())
	log := &watchedBuffer{text: `"msg":"serving"`, seen: cancel}
	serve := []string{"tally", "--cluster-file", file, "--listen", "127.0.0.1:0", "--advertise", "127.0.0.1:0", "--groups", "1", "--partitions", "1"}
	if code := run(ctx, tallyApp(), serve, io.Discard, log); code != 0 {
		t.Fatalf("serve: got %d: %s", code, log)
	}
	if code := run(t.Context(), tallyApp(), []string{"tally", "cluster", "export", "--cluster-file", file, "--data", t.TempDir()}, io.Discard, log); code != 0 {
		t.Errorf("export: got %d: %s", code, log)
	}
}

func TestMistakeWithTheClusterFileShowsNoPassword(t *testing.T) {
	const address = "postgres://ada:secret@127.0.0.1:1/shop"
	for want, flags := range map[string][]string{
		"the file is empty":       {"--cluster-file", addressFile(t, "\n")},
		"no such file":            {"--cluster-file", filepath.Join(t.TempDir(), "missing")},
		"exclude each other":      {"--cluster-file", addressFile(t, address), "--cluster", address},
		"want the name of a file": {"--cluster-file", address},
	} {
		var stderr bytes.Buffer
		code := run(t.Context(), tallyApp(), append([]string{"tally", "serve"}, flags...), io.Discard, &stderr)
		if code != 2 || !strings.Contains(stderr.String(), want) || strings.Contains(stderr.String(), "secret") {
			t.Errorf("got %d and %q, want 2 and %q without the password", code, &stderr, want)
		}
	}
}
