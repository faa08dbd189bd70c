package main

import (
	"testing"

	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
)

func TestMain(m *testing.M) { crashtest.Main(m, App()) }

func TestAppValidates(t *testing.T) {
	if err := App().Validate(); err != nil {
		t.Fatal(err)
	}
}

func TestTheHighestCountIsKept(t *testing.T) {
	for _, c := range []struct{ known, told, want Report }{
		{Report{"a", 1}, Report{"b", 2}, Report{"b", 2}},
		{Report{"a", 2}, Report{"b", 1}, Report{"a", 2}},
		{Report{"b", 2}, Report{"a", 2}, Report{"a", 2}},
	} {
		if r := holdfasttest.React(gather, Gatherer{Highest: c.known}, c.told); r.Data.Highest != c.want || r.Data.Reports != 1 {
			t.Errorf("%v after %v: got %+v, want %v", c.told, c.known, r.Data, c.want)
		}
	}
}
