//go:build integration

package junctions

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var _ = fulltest.SpaciousWithStores()

// Goal: no junction of features loses work, or makes it wait for ever. Method: each cell of the table begins
// its work, inflicts its event, and compares all that an operator then sees with the cell. It then repeats
// the cell with kills of the server; the short form does so for one cell of each row.
func TestEachJunctionHasItsFate(t *testing.T) {
	for _, r := range slices.Concat(table, streamRows, outboxRows, editionRows) {
		t.Run(r.work.name, func(t *testing.T) {
			t.Parallel()
			checkRow(t, r, func(c column) column { return c })
		})
	}
}

// checkRow checks each cell of a row, with the event that adapt makes of its column.
func checkRow(t *testing.T, r row, adapt func(column) column) {
	cells := reflect.ValueOf(r)
	var names []string
	for n := 1; n < cells.NumField(); n++ {
		names = append(names, cells.Type().Field(n).Name)
	}
	withKills := fulltest.Sample(t, 1, names)

	for _, name := range names {
		field := cells.FieldByName(name)
		c := cell{&r.work, adapt(field.Interface().(column)), fate(field.String())}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, "mended", c.checkFate)
			if slices.Contains(withKills, name) {
				inBubble(t, "mended after kills", c.checkFateAfterKills)
			}
			if strings.Contains(string(c.want), " waits: ") {
				inBubble(t, "ended by an operator", c.checkEnd)
			}
		})
	}
}

func inBubble(t *testing.T, name string, check func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, check) })
}

type cell struct {
	work   *work
	column column
	want   fate
}

// inflict begins the work, and lets the event befall it. The fate is empty unless the server refuses that.
func (c cell) inflict(t *testing.T) (*site, fate) {
	var v version
	if p, ok := c.column.(prepared); ok {
		v = p.version()
	}
	s := newSite(t, c.work, v)
	s.begin()
	time.Sleep(time.Until(befallAt))
	if err := c.column.befall(s); err != nil {
		return s, never(err.Error())
	}
	return s, ""
}

func (c cell) checkFate(t *testing.T) { c.check(t, func(*site) {}) }

// checkFateAfterKills kills the server right after the event, and again when the fate can be seen.
func (c cell) checkFateAfterKills(t *testing.T) {
	c.check(t, func(s *site) { _ = s.restart(&s.server, true) })
}

func (c cell) check(t *testing.T, disturb func(*site)) {
	s, got := c.inflict(t)
	if got == "" {
		disturb(s)
		first := s.observe()
		disturb(s)
		got = first.settled + first.open
		s.mend(first.letters)
		second := s.observe()
		got += then(newFacts(first.settled, second.settled) + second.open)
	}
	if !slices.Equal(got.facts(), c.want.facts()) {
		t.Errorf("got\n%swant\n%s", got, c.want)
	}
}

// checkEnd ends all waits before the mend. Nothing of the work may return with its code.
func (c cell) checkEnd(t *testing.T) {
	s, _ := c.inflict(t)
	for _, ending := range s.observe().endings {
		if err := s.command(ending, ""); err != nil && !strings.Contains(err.Error(), "has ended") {
			t.Error(err)
		}
	}
	ended := s.observe()
	for range 2 { // without --services, the end of each invocation waits at its object
		if s.version.removed == invocation && len(ended.endings) > 0 {
			s.must(ended.endings[0], "")
			ended = s.observe()
		}
	}
	s.resume = ""
	s.mend(nil)
	last := s.observe()
	if len(ended.endings) > 0 || !slices.Equal((last.settled+last.open).facts(), (ended.settled+ended.open).facts()) {
		t.Errorf("got\n%sand with the sound code\n%swant no wait and no change", ended.settled+ended.open, last.settled+last.open)
	}
	if c.work.subject == keyedRun {
		s.checkKeyIsFree(last.letters)
	}
}

// mend deploys the sound code, ends the pause, and delivers dead letters again.
func (s *site) mend(letters []string) {
	if s.version != (version{}) {
		if err := s.deploy(version{}); err != nil {
			s.t.Error(err)
		}
	}
	if s.resume != "" {
		s.must(s.resume, "")
	}
	for _, letter := range letters {
		s.must("POST "+letter+"/redeliver", "")
	}
}

// newFacts returns the facts of after that before lacks.
func newFacts(before, after fate) fate {
	for _, fact := range before.facts() {
		after = fate(strings.Replace(string(after), fact, "", 1))
	}
	return after
}
