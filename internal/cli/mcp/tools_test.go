//go:build integration

package mcp

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
)

// The flag --allow judges a tool by its name, so no argument may turn its request into another one.
func TestArgumentsAddNeitherSegmentsNorParameters(t *testing.T) {
	given := arguments{"on_conflict": []byte(`"Replace"`)}
	for name := range schemas {
		given[name] = []byte(`"a/terminate?on_conflict=Replace&peek=false#"`)
	}
	for _, tool := range tools {
		target := tool.fill(given, time.Second).Target()
		got, err := url.Parse(target)
		if err != nil {
			t.Fatal(err)
		}
		fixed := got.Query()
		for name := range fixed {
			if slices.Contains(strings.Fields(tool.more), name) {
				fixed.Del(name)
			}
		}
		query := map[string]string{"read": "peek=true"}[tool.name]
		if strings.Count(got.EscapedPath(), "/") != strings.Count(tool.row.Path, "/") || fixed.Encode() != query {
			t.Errorf("%s: got %s, want the form %s", tool.name, target, tool.row)
		}
	}
}

func TestToolsFitTheirRows(t *testing.T) {
	for _, tool := range tools {
		for name := range strings.FieldsSeq(tool.more) {
			if name != "input" && !slices.Contains(strings.Fields(tool.row.Parameters), name) {
				t.Errorf("%s: %s has no parameter %s", tool.name, tool.row, name)
			}
		}
		if tool.changes() && tool.row.Effect != operations.Identified {
			t.Errorf("%s: %s takes no idempotency key, so an agent cannot repeat it", tool.name, tool.row)
		}
	}
}
