//go:build integration

package node_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
)

// keeper answers for the owner of a log group that has checkpoints.
type keeper struct{ yields atomic.Int32 }

func (k *keeper) yield(context.Context) error {
	k.yields.Add(1)
	return nil
}

// takeConfig returns the configuration with which a node takes a log group of stored cells.
func (r *clusterRig) takeConfig(member host.Cluster, group uint16, open rows.Open) node.Config {
	r.t.Helper()
	directory, err := member.Beat(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	h, err := member.Host(r.t.Context(), group, directory.Groups[group].Epoch)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = h.Close() })
	return node.Config{Host: h, Program: r.script, Logger: slog.New(slog.DiscardHandler), Rows: node.Rows{Open: open, Budget: node.NewBudget(1<<30, false)}}
}

func TestOwnerKeepsALogGroupThatWaitsForItsConversionOrHasFailedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newClusterRig(t)
		r.publishStoredCells()
		member := r.store.Join(host.NodeID{1}, "127.0.0.1:2")
		defer member.Close()
		take, owner := node.NewTaker(), new(keeper)
		wantYields := func(when string, want int32) {
			t.Helper()
			synctest.Wait()
			if got := owner.yields.Load(); got != want {
				t.Errorf("%s: the owner has yielded %d times, want %d", when, got, want)
			}
		}

		gate, results := make(chan struct{}), make(chan error)
		failing := r.takeConfig(member, 0, func(host.Files, host.Manifest, msg.Epoch) (rows.Store, error) {
			<-gate
			return nil, errCable
		})
		go func() { results <- take(t.Context(), failing, owner.yield) }()
		wantYields("during the first conversion", 1)
		waiting := r.takeConfig(member, 1, openLocked)
		go func() { results <- take(t.Context(), waiting, owner.yield) }()
		wantYields("while the second one waits", 1)

		close(gate)
		if first, second := <-results, <-results; (first == nil) == (second == nil) || !errors.Is(errors.Join(first, second), errCable) {
			t.Errorf("got %v and %v, want one failure", first, second)
		}
		wantYields("after both", 2)

		if err := take(t.Context(), r.takeConfig(member, 0, openLocked), owner.yield); !errors.Is(err, errCable) {
			t.Errorf("soon after the failure: got %v, want its cause", err)
		}
		wantYields("soon after the failure", 2)

		time.Sleep(10 * time.Minute)
		if err := take(t.Context(), r.takeConfig(member, 0, openLocked), owner.yield); err != nil {
			t.Errorf("long after the failure: %v", err)
		}
	})
}

func TestLogGroupThatNoNodeServesIsConvertedBeforeThoseThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newClusterRig(t)
		r.publishStoredCells()
		member := r.store.Join(host.NodeID{1}, "127.0.0.1:2")
		defer member.Close()
		take, owner, gate := node.NewTaker(), new(keeper), make(chan struct{})
		begin := func(group uint16, yield func(context.Context) error) chan error {
			config := r.takeConfig(member, group, func(f host.Files, m host.Manifest, e msg.Epoch) (rows.Store, error) {
				<-gate
				return openLocked(f, m, e)
			})
			result := make(chan error, 1)
			go func() { result <- take(t.Context(), config, yield) }()
			synctest.Wait()
			return result
		}

		converting := begin(0, owner.yield)
		served := begin(1, owner.yield)
		unserved := begin(2, nil)
		close(gate)

		if err := errors.Join(<-converting, <-unserved); err != nil {
			t.Error(err)
		}
		if err := <-served; !errors.Is(err, host.ErrFenced) || owner.yields.Load() != 1 {
			t.Errorf("got %v after %d yields, want the second log group to stay with its owner", err, owner.yields.Load())
		}
	})
}
