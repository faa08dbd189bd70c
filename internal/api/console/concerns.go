package console

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file decides what the first screen states. Each concern that holds is shown, so none hides another, and all is
// well only if none holds.

// extraTimeout limits a read without which a page is still useful. The status of replicas takes two seconds if one hangs.
const extraTimeout = 3 * time.Second

// concern is a reason why not all is well. The template "concern" has its heading.
type concern struct {
	name  string
	holds func(*summary) bool
}

// concerns has the worst first.
var concerns = []concern{
	{"held", func(s *summary) bool { return s.Held != nil }},
	{"store", func(s *summary) bool { return s.Store != nil && s.Store.Problem != "" }},
	{"memory", func(s *summary) bool { return s.MemoryShort }},
	{"lost objects", func(s *summary) bool { return s.Files != nil && s.Files.Lost > 0 }},
	{"bucket", func(s *summary) bool { return s.Files.IsFailing() }},
	{"crashes", func(s *summary) bool { return s.CrashPause != nil }},
	{"replicas", func(s *summary) bool { return len(s.TroubledReplicas) > 0 }},
	{"work", func(s *summary) bool { return len(s.Headline) > 0 }},
	{"lost commits", func(s *summary) bool { return s.LostCommits != nil }},
	{"overdue objects", func(s *summary) bool { return s.Files != nil && s.Files.Overdue > 0 }},
	{"counting", func(s *summary) bool { return s.Census != nil && s.Census.Incomplete }},
	{"unavailable", func(s *summary) bool { return len(s.Unavailable) > 0 }},
	{"absent nodes", func(s *summary) bool { return len(s.AbsentNodes) > 0 }},
	{"dead node", func(s *summary) bool { return s.OrphanedGroups > 0 }},
	{"unfit nodes", func(s *summary) bool { return len(s.UnfitNodes) > 0 }},
	{"unanswered", func(s *summary) bool { return len(s.Unanswered) > 0 }},
	{"views", func(s *summary) bool { return len(s.TroubledViews) > 0 }},
	{"paused invocations", func(s *summary) bool { return s.PausedInvocations() > 0 }},
	{"paused runs", func(s *summary) bool { return s.PausedRuns() > 0 }},
	{"paused schedules", func(s *summary) bool { return len(s.SchedulesPaused) > 0 }},
	{"heavy runs", func(s *summary) bool { return len(s.HeavyRuns) > 0 }},
	{"overload", func(s *summary) bool { return len(s.Overload) > 0 }},
	{"warnings", func(s *summary) bool { return len(s.Warnings) > 0 }},
}

// Concerns returns the names of those that hold.
func (s *summary) Concerns() (names []string) {
	for _, c := range concerns {
		if c.holds(s) {
			names = append(names, c.name)
		}
	}
	return names
}

// PausedRuns returns the number of paused runs that are no invocations of services.
func (s *summary) PausedRuns() int { return s.Runs(answer.IsPaused) - s.PausedInvocations() }

// PausedSchedules returns the number of all paused schedules.
func (s *summary) PausedSchedules() (sum int) {
	for _, count := range s.SchedulesPaused {
		sum += count
	}
	return sum
}

// health has the facts that an overview lacks, because each page reads one, and they would delay it.
type health struct {
	TroubledReplicas []answer.Replica
	AbsentNodes      []answer.ClusterNode // that do not serve
	OrphanedGroups   int                  // whose last owner has died. The node itself is no longer listed.
	TroubledViews    []views.View
}

// readHealth adds a part that does not answer to the overview, so that its silence does not pass for health.
func (v *visit) readHealth(o *answer.Overview) (h health) {
	read := func(part string, exists bool, into any) {
		if !exists {
			return
		}
		if err := v.api.getWithin(extraTimeout, v1(part), into); err != nil {
			o.Unanswered = append(o.Unanswered, answer.UnansweredPart{Part: part, Problem: err.Error()})
		}
	}
	var replicas answer.Replicas
	var cluster answer.Cluster
	var list views.List
	read("replicas", o.Replicated, &replicas)
	read("cluster", o.Nodes > 0, &cluster)
	read("views", len(o.Unavailable) == 0, &list) // they need all log groups

	h.TroubledReplicas = slices.DeleteFunc(replicas.Members, func(r answer.Replica) bool { return r.Problem == "" })
	h.AbsentNodes = slices.DeleteFunc(cluster.Nodes, func(n answer.ClusterNode) bool { return n.State == "" || n.State == answer.StateServing })
	h.OrphanedGroups = len(slices.DeleteFunc(cluster.Groups, func(g answer.ClusterGroup) bool { return g.Crashes == 0 }))
	h.TroubledViews = slices.DeleteFunc(list.Views, func(w views.View) bool {
		return w.Failed == 0 && len(w.Differs) == 0 && w.State != views.StateMixed
	})
	return h
}

// isPlace is the type of the clause for places without a worker.
const isPlace = "place"

// poolOrPlace returns the word for a name in the option Pool.
func poolOrPlace(name string) string {
	if strings.Contains(name, "/") {
		return isPlace
	}
	return "pool"
}

// unservedClauses counts pools and places apart. An overview has only the first places of each pool.
func unservedClauses(list []answer.UnservedPool) (clauses []clause) {
	pools := clause{Separator: ", ", Type: isUnserved}
	places := clause{Separator: ", ", Type: isPlace}
	byPool := map[string]int{}
	for _, u := range list {
		pool, _, isOfPlace := strings.Cut(u.Name, "/")
		if !isOfPlace {
			pools.Count++
			continue
		}
		byPool[pool]++
		places.Count++
		places.AtLeast = places.AtLeast || byPool[pool] == answer.UnservedPlacesMax
	}
	return slices.DeleteFunc([]clause{pools, places}, func(c clause) bool { return c.Count == 0 })
}
