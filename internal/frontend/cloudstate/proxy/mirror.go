package proxy

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/replicated"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// mirror has the value of a CRDT entity twice: as the server has it, and as the user function has it.
type mirror struct {
	proxy  *Proxy
	entity *entity
	electorate
	stored, shown replicated.Value
	version       uint64 // of stored
	differs       bool   // the values may differ
	recount       bool   // the voters have changed

	snapshotBytes, deltaBytes int // at the server, as far as this proxy knows
}

const (
	valueBytesMax      = 4_000_000 // of a CRDT, whose Init must fit into the 4 MiB that gRPC servers accept
	deltaOverheadBytes = 64        // about, of an entry at the server
	compactBytesMin    = 8 << 10   // of the deltas that a snapshot replaces
	votesKept          = 100       // a Vote with more loses those of absent proxies
)

// load brings the stored value and the voters up to date.
func (m *mirror) load() error {
	p := m.proxy
	for {
		var page cloudstate.Page
		err := p.request(p.life, m.entity.key.target, cloudstate.HandlerLoad, &cloudstate.Load{After: m.version}, &page)
		if err == nil {
			err = m.apply(&page)
		}
		if err != nil {
			return err
		}
		if m.version >= page.Sequence {
			return m.loadVoters()
		}
	}
}

func (m *mirror) apply(page *cloudstate.Page) (err error) {
	if page.Deleted {
		return errDeleted
	}
	if page.Snapshot != nil {
		m.snapshotBytes, m.deltaBytes, m.differs = len(page.Snapshot.Value), 0, true
	}
	for _, d := range page.Events {
		m.deltaBytes, m.differs = m.deltaBytes+len(d.Value)+deltaOverheadBytes, true
	}
	m.entity.metrics.countState(loadedEvents, page.Events, page.Snapshot)
	m.version, err = page.ApplyTo(&m.stored)
	return err
}

func (m *mirror) loadVoters() error {
	if !m.stored.HasVotes {
		return nil
	}
	var found cloudstate.Names
	if err := m.proxy.do(m.proxy.life, &remote.Request{Kind: remote.RequestSidecars, Name: m.entity.key.service}, &found); err != nil {
		return err
	}
	voters := slices.Compact(slices.Sorted(slices.Values(append(found.Names, m.self))))
	m.recount, m.voters = m.recount || !slices.Equal(voters, m.voters), voters
	return nil
}

// news returns the delta that the user function lacks, or nil. The caller sends it.
func (m *mirror) news() (*wire.CrdtDelta, error) {
	if !m.differs && !m.recount {
		return nil, nil
	}
	d, ok := replicated.Diff(&m.shown, &m.stored, m.recount)
	if !ok {
		return nil, fmt.Errorf("%w: another proxy has made the entity a %v", errBroken, m.stored.Type)
	}
	m.shown.Adopt(&d)
	m.differs, m.recount = false, false
	return m.wireDelta(&d), nil
}

// commit makes an answer of the user function durable. After an error the stream must be closed.
// Each write consistency is met: every proxy loads the entity before each command.
func (m *mirror) commit(j *job, change *wire.CrdtStateAction, steps []cloudstate.Step) (*committed, error) {
	c := &cloudstate.Commit{Steps: steps, Delete: change.GetDelete() != nil}
	if change.GetUpdate().GetDelta() == nil {
		return m.proxy.commit(j, c)
	}
	d, err := m.storedDelta(change.GetUpdate(), 0)
	if err != nil {
		return nil, err
	}
	c.Events = []cloudstate.Any{encodedDelta(d)}
	size := len(c.Events[0].Value) + deltaOverheadBytes
	if err := m.adopt(&d, size); err != nil {
		return nil, err
	}
	done, err := m.proxy.commit(j, c)
	if err == nil && uint64(done.Version) == m.version+1 { // or else the next load has it, among others
		m.version, m.deltaBytes, m.differs = m.version+1, m.deltaBytes+size, !m.stored.Apply(&d) || m.differs
	}
	return done, err
}

func encodedDelta(d replicated.Delta) cloudstate.Any {
	return cloudstate.Any{Value: codec.Append(nil, &d)}
}

// adopt notes a change that the user function has made, if it is allowed.
func (m *mirror) adopt(d *replicated.Delta, size int) error {
	if was := m.shown.Type; was != replicated.None && was != d.Type {
		return violation("it has a delta of a %v for a %v: use another entity id", d.Type, was)
	}
	m.shown.Adopt(d)
	m.recount = m.recount || len(m.voters) > 1 && d.Type == replicated.ORMap // a new Vote knows only one voter
	if m.snapshotBytes+m.deltaBytes+size <= valueBytesMax {
		return nil
	}
	if after := len(encodedDelta(m.shown.Whole()).Value); after > valueBytesMax && after > len(encodedDelta(m.stored.Whole()).Value) {
		return violation("it lets the CRDT grow to %d bytes, want at most %d", after, valueBytesMax)
	}
	return nil
}

// compact replaces the deltas at the server by a snapshot, once they are larger than the last one.
func (m *mirror) compact() error {
	if m.deltaBytes < max(min(m.snapshotBytes, valueBytesMax-m.snapshotBytes), compactBytesMin) {
		return nil
	}
	m.stored.Apply(new(m.stored.Withdrawal(func(vote *replicated.Value, voter string) bool {
		return len(vote.Entries) > votesKept && !slices.Contains(m.voters, voter)
	})))
	snapshot := encodedDelta(m.stored.Whole())
	if m.snapshotBytes, m.deltaBytes = len(snapshot.Value), 0; m.snapshotBytes+deltaOverheadBytes > cloudstate.CommitBytesMax {
		return nil // concurrent changes have passed the bound; the value can only shrink now
	}
	_, err := m.proxy.commit(m.ownJob(), &cloudstate.Commit{Base: cloudstate.Version(m.version), Snapshot: &snapshot})
	return err
}

// withdraw takes back the votes of this proxy.
func (m *mirror) withdraw() error {
	err := m.load()
	if d := m.stored.Withdrawal(func(_ *replicated.Value, voter string) bool { return voter == m.self }); err == nil && d.Type != replicated.None {
		_, err = m.proxy.commit(m.ownJob(), &cloudstate.Commit{Events: []cloudstate.Any{encodedDelta(d)}})
	}
	return err
}

// ownJob returns a job for work that belongs to no command.
func (m *mirror) ownJob() *job {
	return &job{Command: cloudstate.Command{Target: m.entity.key.target, Service: m.entity.key.service}, entity: m.entity}
}
