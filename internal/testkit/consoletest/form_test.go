//go:build integration

package consoletest

import (
	"net/url"
	"testing"
)

func TestActionWithAPartThatItWouldIgnoreIsRefused(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	run := s.errand("a", "waits for the signal agree")
	const all = "do=terminate&all=true&until=0s&"
	for fields, want := range map[string]string{
		all + "name=errand&name=order":                   "2 times",
		all + "tenant=a":                                 "is no filter",
		"do=terminate&all=false&until=0s":                "want true",
		"do=terminate&target=errand/a&dry_run=true":      "no dry runs",
		"do=erase&typed=a&target=errand/a&target=till/b": "several values",
	} {
		s.post("/ui/do", must(url.ParseQuery(fields+"&once=1"))).has(want)
	}
	s.open(run.address).has("waits for the signal agree")
}
