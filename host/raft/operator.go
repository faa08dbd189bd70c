package raft

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/base/schedulerlag"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// ErrInvalidChange reports a change of the members that is refused.
var ErrInvalidChange = errors.New("the change is refused")

// answerWaitMax is the time in which a replica that works answers an operator.
const answerWaitMax = 2 * time.Second

// stallChecks is the number of waits of answerWaitMax after which a leader stops. They are counted,
// because a process that was frozen as a whole can continue.
const stallChecks = 15

// replacedBeats is the number of heartbeats after which a silent leader has a successor: two elections.
const replacedBeats = 20

var errStalled = errors.New("the replica stands still: check its disk and its load")

// Status describes all replicas, as one of them sees them.
type Status struct {
	Self    replica.ID
	Leader  replica.ID // 0: none
	Term    uint64
	Problem string // why this replica has no leader, and what to do; empty if it has one
	Members []Member
}

// Member describes one replica.
type Member struct {
	raft.Member
	Frame   msg.FrameNumber // last that it has applied
	Problem string          // why it does not keep up, could not lead, or has another time; empty if it is sound
	Release string          // of its Holdfast; empty if it is unknown
}

// question is a request of an operator to one replica.
type question struct {
	Probe  bool         // an offer needs a recent probe
	Change *raft.Member // nil: only report
}

// report is the answer to a question.
type report struct {
	Frame      msg.FrameNumber
	Problem    string
	Refused    string          // why the change is invalid
	Knows      int             // the newest format; 0 means 1
	Purged     msg.FrameNumber // see Replica.purged
	Release    string          // Config.Release
	Clock      msg.Time        // of its machine; 0 if the member is silent
	Offer      offer
	Leaderless bool   // it knows no leader
	Blank      bool   // it has no history
	First      *state // its first data, while it waits for the group to begin
	silent     bool   // there was no answer; not sent
}

// describe returns the problem of a member, for a replica that has a leader or has none.
func (a report) describe(hasLeader bool) string {
	switch {
	case a.Problem != "" || !a.Leaderless:
		return a.Problem
	case hasLeader:
		return "does not hear the leader: check the network between them"
	case a.Blank:
		return "has no history: it counts only after a leader has reached it, or if all replicas are new"
	}
	return ""
}

// Leader returns the replica that leads, or 0 if this one knows none, and whether it is this one.
func (r *Replica) Leader() (id replica.ID, self bool) {
	id = r.view.Load().leader
	return id, id == r.label.id
}

// Status asks all replicas how they are. It takes two seconds if one does not answer.
func (r *Replica) Status(ctx context.Context) (Status, error) {
	own, err := r.logStatus(ctx)
	if err != nil {
		return Status{}, err
	}
	s := Status{Self: r.label.id, Leader: own.Leader, Term: own.Term}
	for _, p := range own.Members {
		s.Members = append(s.Members, Member{Member: p.Member})
	}
	if len(s.Members) == 0 { // it has not joined yet
		s.Members = []Member{{Member: raft.Member{ID: s.Self, Role: raft.Joining}}}
	}
	var asking sync.WaitGroup
	clocks := make([]clockRange, len(s.Members))
	firsts := make([]*state, len(s.Members))
	began := time.Now()
	for i := range s.Members {
		m := &s.Members[i]
		m.Address = withoutKey(cmp.Or(r.peers[m.ID], m.Address))
		asking.Go(func() {
			answer := r.ask(ctx, m.ID, question{})
			clocks[i] = clockRange{answer.Clock.Add(-time.Since(began)), answer.Clock}
			m.Frame, m.Problem = answer.Frame, answer.describe(s.Leader != 0)
			m.Release = r.releaseOf(m.ID, answer)
			firsts[i] = answer.First
			if i < len(own.Members) && own.Members[i].Foreign {
				m.Problem = "has run with other replicas: " + replaceIt
			}
		})
	}
	asking.Wait()
	if own.Waiting != "" {
		s.Problem = s.explainWaiting(own.Waiting, r.label.first, firsts)
	} else {
		s.Problem = s.explain(own.Role)
	}
	s.noteClocks(clocks) // afterwards, because no election depends on them
	return s, nil
}

func (r *Replica) logStatus(ctx context.Context) (raft.Status, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, answerWaitMax, errStalled)
	defer cancel()
	var s raft.Status
	if err := r.do(ctx, func(m *machine) error { s = m.log.Status(); return nil }); err != nil {
		return raft.Status{}, err
	}
	return s, nil
}

// explain returns the reason why a replica with a role has no leader.
func (s *Status) explain(role raft.Role) string {
	switch {
	case s.Leader != 0:
		return ""
	case role == "":
		return fmt.Sprintf("this replica is not a member yet: run holdfast replicas add %d=%s at one that is", s.Self, s.Members[0].Address)
	}
	voters, problems := 0, ""
	for _, m := range s.Members {
		if m.Role != raft.Voter {
			continue
		}
		if voters++; m.Problem != "" {
			problems += fmt.Sprintf("; replica %d: %s", m.ID, m.Problem)
		}
	}
	return fmt.Sprintf("no leader: %d of the %d voters must run and reach each other%s", voters/2+1, voters, problems+ifLost)
}

// keepWarning logs why there is no leader, until the replica stops.
func (r *Replica) keepWarning() {
	for retry.Sleep(r.context, warnEvery) {
		if r.view.Load().leader != 0 {
			continue
		}
		if s, err := r.Status(r.context); err == nil && s.Problem != "" {
			r.config.Logger.Warn("requests are not served", "replica", uint32(s.Self), "reason", s.Problem)
		}
	}
}

// keepWatching stops a leader whose node stands still, as with a disk that hangs. It cannot learn of
// the next leader, and would look healthy to its clients for good.
func (r *Replica) keepWatching() {
	for retry.Sleep(r.context, judgeEvery) {
		for checks := 1; r.view.Load().leading; checks++ {
			if _, err := r.logStatus(r.context); err == nil || r.Err() != nil || openfiles.Shortage() != nil {
				break
			} else if checks == stallChecks {
				r.end(err)
			}
			r.stalled.Store(time.Duration(checks)*answerWaitMax >= replacedBeats*r.config.Heartbeat+schedulerlag.Predicted())
		}
		r.stalled.Store(false)
	}
}

// StallErr returns an error while the replica has stood still as the leader for so long that the others have
// elected another one.
func (r *Replica) StallErr() error {
	if r.stalled.Load() {
		return errStalled
	}
	return nil
}

// Add adds a replica under a new ID, and returns when it is a member. It votes as soon as it has
// all data. Add works on every replica and can be repeated. It waits for a majority until ctx ends.
func (r *Replica) Add(ctx context.Context, id replica.ID, address string) error {
	if _, err := live.ParsePeers(fmt.Sprintf("%d=%s", id, address)); err != nil || strings.Contains(address, ",") {
		return fmt.Errorf("%w: replica %d has the address %q, want HOST:PORT", ErrInvalidChange, id, address)
	}
	return r.change(ctx, raft.Member{ID: id, Role: raft.Voter, Address: address})
}

// Remove removes a replica for good, as Add adds one. The error is ErrInvalidChange if the other
// voters would have no majority that runs, or would be only one.
func (r *Replica) Remove(ctx context.Context, id replica.ID) error {
	return r.change(ctx, raft.Member{ID: id, Role: raft.Removed})
}

// change repeats a change until this replica has applied it.
func (r *Replica) change(ctx context.Context, m raft.Member) error {
	for accepted := false; ; {
		if leader, _ := r.Leader(); leader != 0 {
			answer := r.ask(ctx, leader, question{Change: &m})
			if answer.Refused != "" {
				return fmt.Errorf("%w: %s", ErrInvalidChange, answer.Refused)
			}
			accepted = accepted || answer.Problem == ""
		}
		if !retry.Sleep(ctx, r.config.Heartbeat) {
			return fmt.Errorf("wait for a majority of the replicas: %w", ctx.Err())
		}
		s, err := r.logStatus(ctx)
		if err != nil {
			return err
		}
		listed := isListed(s.Members, m.ID)
		if m.ID == r.label.id && s.Role == raft.Removed {
			listed = false
		}
		if accepted && listed == (m.Role != raft.Removed) {
			return nil
		}
	}
}

func isListed(members []raft.Progress, id replica.ID) bool {
	return slices.ContainsFunc(members, func(p raft.Progress) bool { return p.ID == id })
}

// ask returns the answer of a replica, or a report with the reason why there is none.
func (r *Replica) ask(ctx context.Context, id replica.ID, q question) (answer report) {
	ctx, cancel := context.WithTimeout(ctx, answerWaitMax)
	defer cancel()
	conn, err := r.dial(ctx, ctx, id, streamOperator)
	if err == nil {
		err = cmp.Or(gob.NewEncoder(conn).Encode(q), gob.NewDecoder(conn).Decode(&answer))
		_ = conn.Close()
	}
	switch {
	case err == nil:
		return answer
	case ctx.Err() != nil:
		return report{Problem: fmt.Sprintf("no answer within %v", answerWaitMax), silent: true}
	}
	return report{Problem: "unreachable: " + err.Error(), silent: true}
}

// answer answers one question.
func (r *Replica) answer(conn net.Conn) {
	var q question
	if gob.NewDecoder(conn).Decode(&q) != nil {
		return
	}
	select {
	case <-r.started:
	case <-r.Done():
		return
	}
	var answer report
	if r.do(r.context, func(m *machine) error { answer = m.answer(q); return nil }) == nil {
		_ = gob.NewEncoder(conn).Encode(answer) // the other side reports a failure
	}
}

func (m *machine) answer(q question) report {
	answer := report{Frame: m.state.Last, Knows: m.replica.config.knows, Purged: msg.FrameNumber(m.replica.purged.Load())}
	answer.Release = m.replica.config.Release
	answer.Clock = msg.TimeOf(m.replica.config.now())
	answer.Offer = m.replica.offer(q)
	answer.Leaderless = m.log.Leader() == 0
	answer.Blank = !m.log.HasHistory()
	if answer.Leaderless && m.log.Status().Waiting != "" {
		answer.First = &m.replica.label.first
	}
	if err := m.replica.Unfit(); err != nil {
		answer.Problem = "unfit to lead: " + err.Error()
	} else if failure := m.replica.copyFailure.Load(); failure != nil {
		answer.Problem = "cannot copy the leader's data: " + *failure
	} else if m.replica.behind.Load() {
		answer.Problem = fmt.Sprintf("copying the leader's data: %d MiB so far", m.replica.fetched.Load()>>20)
		if lacking := m.replica.lacking.Load(); lacking > 0 {
			answer.Problem += fmt.Sprintf(", %d MiB to go", (lacking-1)>>20+1)
		}
	}
	if q.Change == nil {
		return answer
	}
	err := checkChange(m.log.Status(), m.replica.peers, *q.Change)
	if err == nil {
		err = m.log.Change(*q.Change)
	}
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return report{Problem: err.Error()}
	case err != nil:
		return report{Refused: err.Error()}
	}
	return report{}
}

// checkChange refuses changes that an operator cannot have meant. A member that has moved has the address of the list,
// while the log keeps the one with which it was added.
func checkChange(s raft.Status, listed peers, change raft.Member) error {
	if !s.Leading {
		return raft.ErrNotLeader
	}
	voters, active, isVoter := 0, 0, false
	for _, p := range s.Members {
		address, wanted := withoutKey(cmp.Or(listed[p.ID], p.Address)), withoutKey(change.Address)
		repeated := p.ID == change.ID && withoutKey(p.Address) == wanted
		if change.Role != raft.Removed && !repeated && (p.ID == change.ID) != (address == wanted) {
			return fmt.Errorf("replica %d has the address %s: remove it first, and give the new replica a new ID", p.ID, address)
		}
		if p.ID == change.ID {
			isVoter = p.Role == raft.Voter
		} else if p.Role == raft.Voter {
			if voters++; p.Active {
				active++
			}
		}
	}
	if change.Role == raft.Removed && isVoter && (voters < 2 || active <= voters/2) {
		return fmt.Errorf("without replica %d, %d of %d voters would run: start or add another one first", change.ID, active, voters)
	}
	return nil
}
