//go:build integration

package world_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

var lockedTransfers = holdfast.NewWorkflow[[]string, int]("locked-transfer")

// transferApp has a workflow that locks accounts, and updates them one after the other.
func transferApp(int) program.Program {
	update := func(ctx *holdfast.WorkflowContext, keys []string) (balance int, err error) {
		for _, key := range keys {
			if balance, err = credit.Call(ctx, key, 1); err != nil {
				break
			}
		}
		return balance, err
	}
	both := func(keys []string) []holdfast.Ref {
		return []holdfast.Ref{accounts.Ref(keys[0]), accounts.Ref(keys[1])}
	}
	return holdfast.NewApp("transfers", credit.Handle(doCredit), lockedTransfers.Handle(update).Locks(both)).Program()
}

// transferCommitsMax is the mean for three nodes: two thirds of seven messages cross nodes, the result takes one commit,
// and a tenth is left for commits that no caller awaits.
const transferCommitsMax = (7*2.0/3 + 1) * 1.1

func TestLockedTransferTakesOneCommitForEachHopBetweenNodes(t *testing.T) {
	const count = 100
	w := world.New(world.Config{Seed: 1, Nodes: 3, Partitions: 15, CacheBytes: 1 << 20, Program: transferApp(0), NewProgram: transferApp})
	var took time.Duration
	var commits int
	w.Go("client", func(c *world.Client) {
		for !w.Settled() {
			c.Sleep(time.Second)
		}
		door := holdfast.NewClient(c.Conn()).With(c.Context())
		for n := range count {
			c.Sleep(50 * time.Millisecond)
			began := w.Clock()
			w.TakeTraffic()
			if _, err := lockedTransfers.Call(door, fmt.Sprint(n), []string{fmt.Sprint("a", n), fmt.Sprint("b", n)}); err != nil {
				w.Fail("transfer %d: %v", n, err)
			}
			took += w.Clock() - began
			commits += w.TakeTraffic().Commits
		}
	})
	if r := w.Run(); r.Violation != "" {
		t.Fatal(r.Violation)
	}
	mean := float64(commits) / count
	t.Logf("a transfer takes %v and %.2f commits", took/count, mean)
	if mean > transferCommitsMax {
		t.Errorf("got %.2f commits for a transfer, want at most %.2f", mean, transferCommitsMax)
	}
}
