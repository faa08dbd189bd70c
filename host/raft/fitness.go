package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// This file alone decides whether a replica is fit to lead, and to which one an unfit leader hands over
// (docs/design/replicas.md#leadership-leaves-a-replica-only-for-a-fitter-one). The log itself replaces a leader that does not reach a
// majority.

const (
	// judgeEvery is the time between two looks at a replica's fitness.
	judgeEvery = 200 * time.Millisecond
	// fitterFor is how long another replica must be fitter than the leader. A copy looks at its disk once a
	// second, so disks that fill together move nothing.
	fitterFor = time.Second + 2*judgeEvery
	// A replica that has handed over rests: it is no successor for a time that doubles with each hand-over.
	// Its fault may show only while it leads.
	restMin = 5 * time.Second
	restMax = 5 * time.Minute
)

// offer is a replica's answer to whether it can take over. Replicas exchange the values.
type offer uint8

const (
	offerUnknown offer = iota // of a member that is silent
	offerMade
	offerDeclined
)

// fitness holds the results of keepJudging for other goroutines.
type fitness struct {
	full         atomic.Pointer[error] // the last result of room
	unreadable   atomic.Pointer[error] // the last ReadFault of the copy
	disqualified atomic.Pointer[error]
	offers       atomic.Bool
	probe        probe
}

func loadError(p *atomic.Pointer[error]) error {
	if err := p.Load(); err != nil {
		return *err
	}
	return nil
}

// Unfit returns why this replica could not do the work of a leader, or nil. An unfit replica still votes, and
// leads as long as no other one is fit.
func (r *Replica) Unfit() error {
	return cmp.Or(r.KeyErr(), loadError(&r.fitness.disqualified), r.ReadFault(), loadError(&r.fitness.full))
}

// ReadFault returns an error while a state file of this replica cannot be read; see embedded.Host.ReadFault.
func (r *Replica) ReadFault() error {
	if err := loadError(&r.fitness.unreadable); err != nil {
		return fmt.Errorf("%w; never restore a replica: replace it if this lasts", err)
	}
	return nil
}

// Disqualify makes the replica unfit until it stops. It is for a fault that only the user of a Host can see,
// such as a damaged file.
func (r *Replica) Disqualify(reason error) { r.fitness.disqualified.CompareAndSwap(nil, &reason) }

// room returns the result of Log.Room, which may delete files. So the copy must not be replaced meanwhile.
func (r *Replica) room() error {
	r.copy.writing.Lock()
	defer r.copy.writing.Unlock()
	return r.config.room(r.copy.data.Log())
}

func (r *Replica) offer(q question) offer {
	if q.Probe && !r.fitness.probe.demand() {
		return offerDeclined
	}
	if r.fitness.offers.Load() && r.reachesMajority() {
		return offerMade
	}
	return offerDeclined
}

// reachesMajority reports whether the replica could win an election.
func (r *Replica) reachesMajority() bool {
	members, outages := r.members.Load(), r.node.Statistics().Peers
	if members == nil {
		return false
	}
	voters, reached := 0, 0
	for _, m := range *members {
		if m.Role != raft.Voter {
			continue
		}
		voters++
		if outages[m.ID] == nil {
			reached++
		}
	}
	return reached > voters/2
}

// judge is the state of keepJudging.
type judge struct {
	replica    *Replica
	warned     bool
	successor  replica.ID // 0: no replica is fitter
	since      time.Time  // at which successor became the choice
	asked      replica.ID // at the last hand-over
	handedOver time.Time
	rest       time.Duration // after handedOver
}

// keepJudging keeps the replica's fitness current, and hands over while it leads and another one is fitter.
func (r *Replica) keepJudging() {
	j := judge{replica: r}
	for retry.Sleep(r.context, judgeEvery) {
		unfit, v := j.examine(), r.view.Load()
		var successor replica.ID
		if unfit != nil && v.leading {
			successor = j.findSuccessor(v)
		}
		if successor != j.successor {
			j.successor = successor
			j.since = time.Now()
		}
		if successor != 0 && time.Since(j.since) >= fitterFor {
			j.handOver(v, unfit)
		}
	}
}

// examine publishes the replica's fitness, and returns the result of Unfit.
func (j *judge) examine() error {
	r := j.replica
	if r.fitness.probe.wanted.Load() {
		r.copy.probeFiles(r.context)
		defer r.fitness.probe.end() // only when the offer reflects it
	}
	r.fitness.full.Store(new(r.room()))
	data, _ := r.copy.current()
	r.fitness.unreadable.Store(new(data.ReadFault()))
	unfit := r.Unfit()
	r.fitness.offers.Store(unfit == nil && !r.behind.Load() && time.Since(j.handedOver) >= j.rest)
	switch {
	case unfit != nil && !j.warned:
		r.config.Logger.Warn("this replica is unfit to lead", "replica", uint32(r.label.id), "reason", unfit)
	case unfit == nil && j.warned:
		r.config.Logger.Info("this replica is fit to lead again", "replica", uint32(r.label.id))
	}
	j.warned = unfit != nil
	return unfit
}

// findSuccessor asks only the voters that answer heartbeats, so that a dead one does not delay the hand-over.
func (j *judge) findSuccessor(v *view) replica.ID {
	r := j.replica
	s, err := r.logStatus(v.context)
	if err != nil {
		return 0
	}
	members, answers := r.askExcept(v.context, question{Probe: r.ReadFault() != nil}, func(id replica.ID) bool {
		return id == r.label.id || !slices.ContainsFunc(s.Members, func(p raft.Progress) bool { return p.ID == id && p.Role == raft.Voter && p.Active })
	})
	return chooseSuccessor(members, answers, j.asked)
}

// chooseSuccessor returns a member that offers to lead, or 0. Such members take turns after the last choice, whose
// hand-over may have failed.
func chooseSuccessor(members []raft.Progress, answers []report, last replica.ID) replica.ID {
	var offering []replica.ID
	for i, a := range answers {
		if a.Offer == offerMade {
			offering = append(offering, members[i].ID)
		}
	}
	return nextAfter(offering, last)
}

// nextAfter returns the ID that follows another in a sorted ring; 0 if the ring is empty.
func nextAfter(ring []replica.ID, id replica.ID) replica.ID {
	if len(ring) == 0 {
		return 0
	}
	i, _ := slices.BinarySearch(ring, id+1)
	return ring[i%len(ring)]
}

func (j *judge) handOver(v *view, reason error) {
	r := j.replica
	r.config.Logger.Warn("handing the leadership to a fitter replica", "to", uint32(j.successor), "reason", reason)
	r.handOver(v.context, j.successor)
	if time.Since(j.handedOver) > 2*restMax {
		j.rest = 0
	}
	j.rest = min(max(2*j.rest, restMin), restMax)
	j.handedOver = time.Now()
	j.asked = j.successor
	j.successor = 0
}

var errHandingOver = errors.New("a hand-over is in progress")

// handOver asks a voter to lead, and waits until it does or the log has given up.
func (r *Replica) handOver(ctx context.Context, to replica.ID) {
	err := r.do(ctx, func(m *machine) error { m.log.HandOverTo(to); return errHandingOver })
	for errors.Is(err, errHandingOver) && retry.Sleep(ctx, r.config.Heartbeat) {
		err = r.do(ctx, func(m *machine) error {
			if m.log.IsHandingOver() {
				return errHandingOver
			}
			return nil
		})
	}
}
