package console

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// A new member of the overview fails this test until someone decides whether all can be well with it.
func TestEachMemberOfTheOverviewIsAConcernOrAFigure(t *testing.T) {
	figures := strings.Fields(`App CodeVersion Version StartedAt AsOf DiskBytes MemoryBytes MemoryLimitBytes Writes WriteMicroseconds SavedAt
		Invocations Format Replicated Nodes Partitions Counters Entities Waiting OldestWaiting WaitingInternal Expected UnreceivedSignals`)
	qualifiers := []string{"Unfit", "Omitted", "Checking"} // the first two come with Troubles, and the last has its own heading
	one := map[string]int{"a": 1}
	troubled := answer.Overview{
		Coverage: answer.Coverage{Unavailable: make([]answer.UnavailableGroup, 1)}, MemoryShort: true, Held: &answer.Held{},
		HeavyRuns: make([]answer.HeavyRun, 1), Overload: make([]answer.Overload, 1), CrashPause: &answer.CrashPause{},
		Store: &answer.Store{Problem: "full"}, Census: &answer.Census{Incomplete: true}, Files: &answer.ClusterFiles{Lost: 1},
		UnfitNodes: make([]answer.ClusterNode, 1), LostCommits: &answer.LostCommits{},
		Workflows: []answer.RunCount{{Name: "order", Condition: answer.IsPaused, Count: 1}},
		Troubles:  []answer.Trouble{{Type: answer.TroubleParked, Count: 1}}, Queues: []answer.Queue{{Paused: true}},
		UnservedPools: make([]answer.UnservedPool, 1), StalledPools: make([]answer.Pool, 1), Connections: make([]answer.Connection, 1),
		EndpointsOff: one, EndpointsRestored: one, EndpointsFailing: one, EndpointsPaused: one, EntriesMissed: one, SchedulesPaused: one,
		UnreceivedRequests: []answer.UnreceivedRequests{{Count: 1}}, Unanswered: make([]answer.UnansweredPart, 1), Warnings: []string{"clock"},
	}
	c := New(Config{Now: time.Now})

	for field, value := range reflect.ValueOf(troubled).Fields() {
		if slices.Contains(figures, field.Name) || slices.Contains(qualifiers, field.Name) {
			continue
		}
		s := new(summary)
		reflect.ValueOf(&s.Overview).Elem().FieldByIndex(field.Index).Set(value)
		s.Headline = headline(s.Overview, s.Paused())
		if len(s.Concerns()) == 0 {
			t.Errorf("all is well with %s: add a concern and an example, or list it as a figure", field.Name)
		}
	}

	s := &summary{Overview: troubled}
	s.Headline = headline(troubled, 1)
	for _, concern := range concerns {
		var heading strings.Builder
		if err := c.templates()["now"].ExecuteTemplate(&heading, "concern", []any{&page{Data: s}, concern.name}); err != nil || heading.Len() == 0 {
			t.Errorf("the concern %q has the heading %q, and the error %v", concern.name, &heading, err)
		}
	}
}

func TestPlacesAreNotCountedAsPoolsNorAsAllOfThem(t *testing.T) {
	list := []answer.UnservedPool{{Name: "scanners"}}
	for n := range answer.UnservedPlacesMax {
		list = append(list, answer.UnservedPool{Name: "renderers/p"})
		got := unservedClauses(list)
		if len(got) != 2 || got[0].Count != 1 || got[1].Count != n+1 || got[1].AtLeast != (n+1 == answer.UnservedPlacesMax) {
			t.Errorf("with %d places: got %+v", n+1, got)
		}
	}
}
