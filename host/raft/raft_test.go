package raft

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/hosttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// A crash kills the leader, and the suite continues at another replica. Checkpoints reach the
// followers a little later than Publish returns, so the crash waits for them if there are any.
// Marks stay on their machine, so the case for them only drops the Host.
func TestConformance(t *testing.T) {
	for n, c := range hosttest.Cases() {
		if c.Disk {
			continue // they interrupt one simulated disk; package embedded runs them for the disks of a replica
		}
		t.Run(c.Name, func(t *testing.T) {
			if n%4 != 1 {
				fulltest.Slow(t, "starts three replicas with real directories for each case")
			}
			simulate(t, func(r *rig) {
				r.start(1, 2, 3)
				c.Run(r.T, hosttest.Harness{
					Open: func(*hosttest.Data) (host.Host, error) { return r.replicas[r.leader()].Lead(r.Context()) },
					Crash: func(*hosttest.Data) {
						id := r.leader()
						if strings.HasPrefix(c.Name, "marks") {
							r.replicas[id].releaseCopy()
							r.replicas[id].hosting.Store(false)
							return
						}
						if found, _ := r.replicas[id].copy.contents(); len(found.Checkpoints) > 0 || found.Manifest != 0 {
							r.settle()
						}
						r.kill(id)
						r.leader()
						r.start(id)
					},
				})
			})
		})
	}
}

func (r *rig) wantError(err, kind error, text string) {
	r.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		r.Fatalf("got %v, want %q with %q", err, kind, text)
	}
}

func (r *rig) awaitEnd(id replica.ID, kind error, text string) {
	r.Helper()
	r.await("the end of "+id.String(), func() bool { return r.replicas[id].Err() != nil })
	r.wantError(r.replicas[id].Err(), kind, text)
	r.kill(id)
}

func TestCutOffLeaderConfirmsAndCommitsNothing(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		id := r.lead()
		old, before := r.host, r.host.Now()
		r.append(3)
		r.must(old.Confirm())
		r.isolate(id)
		cut, lost, results := old.Now(), r.next(r.last.Epoch), make(chan error, 2)
		go func() { results <- old.Confirm() }()
		go func() { results <- old.Log().Append(lost) }()
		r.lead()
		r.append(3)
		r.wantError(<-results, host.ErrFenced, "stopped leading")
		r.wantError(<-results, host.ErrFenced, "stopped leading")
		if !old.HasLedAfter(before) || old.HasLedAfter(cut) {
			r.Errorf("has led before the cut: %t, after it: %t; want true, false", old.HasLedAfter(before), old.HasLedAfter(cut))
		}
		if s, err := r.replicas[id].Status(r.Context()); err != nil || !strings.Contains(s.Problem, "2 of the 3 voters") || strings.Count(s.Problem, "unreachable") != 2 {
			r.Errorf("got the problem %q, %v; want the two unreachable voters", s.Problem, err)
		}
		r.must(old.Close())
		r.isolate(0)
		r.settle()
		r.verifyCopy(id, 0)
	})
}

// The leader stands still between a proposal and the end of its batch, which then has the messages
// of the next leader, who would take the result of the entry for the result of its own.
func TestProposalOfAFrozenLeaderDoesNotReachTheNextOne(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		id := r.lead()
		r.append(1)
		r.settle()
		old := r.host
		frozen, thaw := context.WithCancel(r.Context())
		defer thaw()
		synctest.Wait()
		r.must(old.replica.call(r.Context(), func(m *machine, done func(error)) {
			m.propose(old.view, m.state.append([]byte{entryAcquire}), func(error) {})
			done(nil)
			<-frozen.Done()
		}))
		delete(r.replicas, id)
		r.lead()
		r.replicas[id] = old.replica
		r.append(1)
		time.Sleep(2 * time.Second)
		thaw()
		time.Sleep(time.Second)
		r.append(1)
		r.must(old.Close())
		r.settle()
	})
}

func TestNextHostOfATermAcquiresAfterTheLastFrameOfTheOneBefore(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		follower := r.replicas[3-r.lead()]
		r.must(follower.call(r.Context(), func(_ *machine, done func(error)) { done(nil); time.Sleep(2 * HeartbeatDefault) }))
		old, f := r.host, r.next(1)
		go old.Log().Append(f)
		synctest.Wait()
		r.must(old.Close())
		r.last = *f
		r.lead()
		r.append(1)
	})
}

func TestLeaderWithAHangingDiskStops(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		leader := r.replicas[r.lead()]
		time.Sleep(2 * stallChecks * answerWaitMax)
		hanging, end := context.WithTimeout(r.Context(), time.Minute)
		defer end()
		r.must(leader.call(r.Context(), func(_ *machine, done func(error)) { done(nil); <-hanging.Done() }))
		r.wantError(r.host.Confirm(), errStalled, "check its disk")
	})
}

// The offer may be a late message of an earlier leader, while the current one has all entries.
func TestFollowerTrimsAfterASnapshotThatItDidNotNeed(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		follower := r.lead()%3 + 1
		r.append(1)
		r.settle()
		r.must(r.replicas[follower].do(r.Context(), func(m *machine) error {
			m.accept(0, state{Last: 2}.append(nil))
			return nil
		}))
		r.append(2)
		r.checkpoint()
		r.settle()
		r.verifyCopy(follower, 2)
	})
}

func TestFramesSurviveTheDeathOfAllReplicas(t *testing.T) {
	simulate(t, func(r *rig) {
		for round := range 3 {
			r.start(1, 2, 3)
			id := r.lead()
			r.append(11) // some are in a snapshot, the others not in the copy
			r.kill(1, 2, 3)
			if round == 2 {
				r.verifyCopy(id, 0)
				_, err := Open(r.Context(), r.config(id))
				r.wantError(err, host.ErrIncompatible, "a single server has used the copy")
			}
		}
	})
}

func TestLeaderHandsOverWhenItCloses(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		id := r.lead()
		r.append(1)
		r.settle()
		time.Sleep(2 * time.Second) // the followers connect to each other
		began := time.Now()
		r.must(errors.Join(r.host.Close(), r.replicas[id].Close()))
		delete(r.replicas, id)
		if r.lead(); time.Since(began) > 4*HeartbeatDefault {
			r.Errorf("the next leader came after %v of virtual time, want no election timeout", time.Since(began))
		}
	})
}

func TestFollowerCatchesUpFromTheLeadersCopy(t *testing.T) {
	for name, checkpoints := range map[string]int{"with frames": 0, "with a new copy, if the frames are trimmed": 2} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.start(1, 2, 3)
				const late = 3
				r.lead()
				r.append(3)
				r.settle()
				r.kill(1, 2, late) // a leader that lives would keep messages for it
				r.start(1, 2)
				other := 3 - r.lead()
				if r.append(50); checkpoints > 0 {
					r.checkpoint()
				}
				r.append(3)
				r.start(late)
				r.await("the follower", func() bool { return r.replicas[late].view.Load().leader != 0 })
				r.kill(other)
				r.append(1) // needs the late one
				if r.replicas[late].fetched.Load() == 0 {
					r.Error("the follower has fetched nothing: the test does not reach the transfer")
				}
				r.verifyCopy(late, checkpoints)
			})
		})
	}
}

func TestFollowersCopyCheckpointsAndTrim(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		follower := r.lead()%3 + 1
		for range 2 {
			r.settle()
			r.append(25)
			r.settle()
			r.checkpoint()
		}
		r.settle()
		r.await("a trimmed log", func() bool {
			data, _ := r.replicas[follower].copy.current()
			return data.Log().Oldest() > 25
		})
		r.verifyCopy(follower, 2)
	})
}

func TestDeadReplicaIsReplacedUnderANewID(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		r.settle()
		time.Sleep(2 * time.Second) // all know each other's keys
		r.kill(3)
		id := r.lead()
		follower := r.replicas[3-id]
		r.append(30)
		r.checkpoint()
		r.must(os.RemoveAll(r.config(3).Dir))
		delete(r.stores, 3)
		r.start(3)
		r.awaitEnd(3, live.ErrReplaced, "")
		time.Sleep(2 * time.Second)

		r.wantError(follower.Remove(r.Context(), 1), ErrInvalidChange, "1 of 2 voters would run")
		r.wantError(follower.Add(r.Context(), 4, addressOf(3)), ErrInvalidChange, "remove it first")
		r.must(follower.Remove(r.Context(), 3))
		r.wantError(follower.Add(r.Context(), 3, addressOf(3)), ErrInvalidChange, "use 4 or a higher one")
		r.list = "1=127.0.0.1:1,2=127.0.0.1:2,4=127.0.0.1:4"
		r.start(4)
		time.Sleep(5 * time.Second)
		if s, err := r.replicas[4].Status(r.Context()); err != nil || !strings.Contains(s.Problem, "holdfast replicas add 4=127.0.0.1:4") {
			r.Errorf("got the problem %q, %v; want the command that adds the replica", s.Problem, err)
		}
		r.must(follower.Add(r.Context(), 4, addressOf(4)))
		r.await("a third voter", func() bool {
			r.append(1)
			time.Sleep(100 * time.Millisecond)
			s, err := r.replicas[4].logStatus(r.Context())
			return err == nil && s.Role == raft.Voter
		})

		r.must(errors.Join(r.host.Close(), r.replicas[id].Remove(r.Context(), id)))
		r.awaitEnd(id, ErrRemoved, "")
		r.await("the end of the calls to removed replicas", func() bool { return len(follower.node.Statistics().Peers) == 1 })
		r.lead()
		r.append(1)
		r.verifyCopy(4, 2)
	})
}

func TestNewReplicaMayTakeTheAddressThatAnotherHasLeft(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		r.settle()
		r.kill(1, 2, 3)
		r.list = "127.0.0.1:1,127.0.0.1:2,127.0.0.1:9"
		r.start(1, 2)
		leader := r.replicas[r.lead()]
		r.wantError(leader.Add(r.Context(), 4, addressOf(9)), ErrInvalidChange, "replica 3 has the address 127.0.0.1:9")
		r.must(leader.Add(r.Context(), 3, addressOf(3))) // repeats the change that is in the log
		r.must(leader.Add(r.Context(), 4, addressOf(3)))
	})
}

func TestStartChecksTheDirectory(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		r.lead()
		r.append(20)
		r.settle()
		r.kill(2)
		c := r.config(2)
		_, err := Detach(r.Context(), c.Dir)
		r.wantError(err, host.ErrIncompatible, "add --replicas")
		_, err = Detach(r.Context(), filepath.Join(r.replicas[1].config.Dir, CopyName))
		r.wantError(err, host.ErrInUse, "")
		c.Advertise = addressOf(3)
		_, err = Open(r.Context(), c)
		r.wantError(err, host.ErrIncompatible, "that of replica 2")

		// The process has died between the two renames of a new copy.
		r.must(errors.Join(rename(c.Dir, CopyName, incomingName), os.Mkdir(filepath.Join(c.Dir, replacedName), 0o700)))
		r.start(2)
		r.kill(2)

		r.must(os.RemoveAll(filepath.Join(c.Dir, CopyName)))
		_, err = Open(r.Context(), r.config(2))
		r.wantError(err, host.ErrIncompatible, "the copy has 8 partitions and 0 frames")
	})
}

func TestNewReplicaTakesTheFirstAddressThatItCanListenOn(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1)
		for range 2 { // the second start keeps its ID, although the first address is free
			c := r.config(2)
			c.Advertise = ""
			second, err := Open(r.Context(), c)
			r.must(err)
			if r.replicas[2] = second; second.label.id != 2 {
				r.Errorf("got replica %d, want 2", second.label.id)
			}
			r.kill(1, 2)
		}
	})
}

func TestInvalidListsAreRefused(t *testing.T) {
	for list, want := range map[string]string{"a:1,b:1": "too short", "a:1,b:1,c:1,d:1": "name three or five", "b:1,c:1,d:1": "a:1 is not in"} {
		if err := (Config{Dir: "d", Replicas: list, Advertise: "a:1"}).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", list, err, want)
		}
	}
}

func TestPlanKeepsEveryCheckpointUsable(t *testing.T) {
	newer, alone := host.Checkpoint{Partition: 0, Start: 9, Frame: 30}, host.Checkpoint{Partition: 1, Frame: 20}
	own := contents{First: 20, Checkpoints: []host.Checkpoint{newer, alone}}
	if got := plan(own, contents{First: 5, Checkpoints: []host.Checkpoint{{Partition: 0, Start: 2, Frame: 10}}}); got != nil {
		t.Errorf("the leader's checkpoint needs trimmed frames: got %+v, want no change", got)
	}
	want := []change{{true, alone, host.Checkpoint{Partition: 1, Frame: 25}}}
	if got := plan(own, contents{First: 25, Checkpoints: []host.Checkpoint{newer}}); !reflect.DeepEqual(got, want) {
		t.Errorf("the leader lacks a checkpoint: got %+v, want %+v", got, want)
	}
}

func TestStoredBytesStay(t *testing.T) {
	const hash = "06000000000000000000000000000000"
	for want, got := range map[string][]byte{
		"02 0001 0000000000000002 0000000000000003 0000000000000004 00000005" + hash + "07": encodeAppend(
			&host.Frame{Group: 1, Epoch: 2, Number: 3, First: 4, Count: 5, Previous: host.FrameHash{6}, Payload: []byte{7}}, 1),
		"04": encodeRaise(3),
		"01 00000003 0000000000000004 0000000000000005" + hash: state{Partitions: 3, Epoch: 4, Last: 5, Hash: host.FrameHash{6}}.append([]byte{entryAcquire}),
	} {
		if hex.EncodeToString(got) != strings.ReplaceAll(want, " ", "") {
			t.Errorf("got %x, want %s", got, want)
		}
	}
}
