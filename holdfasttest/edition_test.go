//go:build integration

package holdfasttest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// sleeping returns an edition of twice. Its timers fit no other edition.
func sleeping(edition int) func(*holdfast.WorkflowContext, holdfast.Void) (int, error) {
	return twiceOf(func(ctx *holdfast.WorkflowContext) error { return ctx.Sleep(time.Duration(edition) * time.Second) })
}

// editions returns an app with the newest edition of twice, and some earlier ones.
func editions(newest int, earlier ...int) *holdfast.App {
	binding := twice.Handle(sleeping(newest)).Edition(newest)
	for _, edition := range earlier {
		binding.Earlier(edition, sleeping(edition))
	}
	return holdfast.NewApp("tally", holdfast.Version(fmt.Sprint(newest)), count.Handle(doCount), ask.Handle(doAsk), total.Handle(doTotal), binding)
}

func TestEditionsAreDeployedDuringRuns(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		options := []holdfasttest.Option{holdfasttest.AllFaults(), thoroughly(), holdfasttest.Upgrades(editions(2, 1), editions(3, 2, 1))}
		if nodes > 1 {
			options = append(options, holdfasttest.Nodes(nodes))
		}
		if r := recorded(t, editions(1), runsTwice, options...); r.failure != "" {
			t.Errorf("%d nodes: %s", nodes, r.failure)
		}
	}
}

func TestUpgradeThatDeletesAnEditionInUseFails(t *testing.T) {
	r := recorded(t, editions(2), runsTwice, holdfasttest.CrashEverywhere(), holdfasttest.Upgrades(editions(3, 1)))
	if !strings.Contains(r.failure, "it has edition 2, which this program lacks") {
		t.Errorf("got %q", r.failure)
	}
}
