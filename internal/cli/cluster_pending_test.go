//go:build integration

package cli

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestStatusNamesVacantLogGroupsFirst(t *testing.T) {
	status := &answer.Cluster{Moves: []answer.ClusterMove{{Group: 3, From: "a", To: "b"}}}
	for number, state := range []string{answer.StateLoading, answer.StateVacant, answer.StateVacant, answer.StateServing} {
		status.Groups = append(status.Groups, answer.ClusterGroup{Group: number, State: state})
	}
	want := "log groups 1, 2 are vacant; log group 0 is loading; moving log group 3 from a to b, 0 more after it"
	if got := pendingWork(status); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStatusSaysWhyANodeIsUnfit(t *testing.T) {
	got := fitnessNote([]answer.ClusterNode{{ID: "a", Unfit: "peers", Unreached: []string{"b", "c"}}, {ID: "b"}})
	if want := "\nnode a gets no log groups: it is cut off from other nodes\nnode a does not reach b, c\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCommandAtACutOffNodeWaitsOnlyForMoves(t *testing.T) {
	for _, c := range []struct{ responder, owner, want string }{
		{"a", "c", ""},
		{"a", "b", "log group 0 is unreachable"},
		{"c", "a", "log group 0 is unreachable"},
		{"c", "d", "log group 0 is unreachable"},
	} {
		status := &answer.Cluster{
			Node:   c.responder,
			Nodes:  []answer.ClusterNode{{ID: "a", Unfit: "peers"}, {ID: "b", Unfit: "peers"}, {ID: "c"}, {ID: "d"}},
			Groups: []answer.ClusterGroup{{Owner: c.owner, State: answer.StateUnreachable}},
		}
		if got := pendingWork(status); got != c.want {
			t.Errorf("at node %s with owner %s: got %q, want %q", c.responder, c.owner, got, c.want)
		}
	}
}
