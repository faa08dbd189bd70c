//go:build integration

package mcp

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
)

// The flag --allow judges a tool by its name, so no argument may turn its request into another one.
func TestArgumentsAddNeitherSegmentsNorParameters(t *testing.T) {
	given := arguments{"on_conflict": []byte(`"Replace"`)}
	for name := range schemas {
		given[name] = []byte(`"a/terminate?on_conflict=Replace&peek=false#"`)
	}
	for _, tool := range tools {
		_, target := tool.fill(given, time.Second)
		got, err := url.Parse("/" + target)
		if err != nil {
			t.Fatal(err)
		}
		fixed := got.Query()
		for name := range fixed {
			if slices.Contains(strings.Fields(tool.more), name) {
				fixed.Del(name)
			}
		}
		path, query, _ := strings.Cut(tool.request, "?")
		if strings.Count(got.EscapedPath()[1:], "/") != strings.Count(path, "/") || fixed.Encode() != query {
			t.Errorf("%s: got %s, want the form %s", tool.name, target, tool.request)
		}
	}
}
