package demand

import (
	"encoding/json"
	"fmt"
	"time"
)

// This file adds up the demand of a cluster. Each node tells the others its own, with the log groups that it
// serves. The sum is complete while each log group is in a recent report of its owner.

// share is the report of a node. Its times are ages, because clocks differ.
type share struct {
	Groups map[uint16]uint64 `json:"groups"` // epochs
	Keys   []sharedKey       `json:"keys"`   // with recent work, or a recent report of a proxy
}

type sharedKey struct {
	Key
	Count int            `json:"count"`
	Idle  time.Duration  `json:"idle"`
	Heard *time.Duration `json:"heard,omitempty"`
}

// part is the work at another node.
type part struct {
	counts map[Key]int
	at     time.Time
}

// span is the last report about a log group.
type span struct {
	epoch uint64
	at    time.Time
}

// Follow notes the current epoch of each log group of a cluster.
func (m *Meter) Follow(epochs []uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epochs = epochs
}

// Share returns the report of a node that serves log groups with these epochs, for Learn at the others. Call it
// each ReportEvery.
func (m *Meter) Share(groups map[uint16]uint64) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, s := time.Now(), share{Groups: groups}
	m.cover(groups, now)
	for k, t := range m.tallies {
		e := sharedKey{Key: k, Count: t.own(now)}
		e.Idle = now.Sub(t.last)
		if len(t.reports) > 0 {
			e.Heard = new(now.Sub(t.heard))
		}
		if e.Count > 0 {
			e.Idle = 0
		}
		if e.Idle <= silenceMax || e.Heard != nil { // a node that has missed all of these begins anew
			s.Keys = append(s.Keys, e)
		}
	}
	text, _ := json.Marshal(s) // texts and numbers have a JSON form
	return text
}

// Learn notes the report of another node. The log groups of a malformed one become unknown.
func (m *Meter) Learn(node string, text []byte) {
	var s share
	if json.Unmarshal(text, &s) != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now, counts := time.Now(), map[Key]int{}
	m.cover(s.Groups, now)
	for _, e := range s.Keys {
		t := m.tallyOf(e.Key)
		t.learnt = later(t.learnt, now.Add(-e.Idle))
		if e.Heard != nil {
			t.hear(now.Add(-*e.Heard))
		}
		if e.Count > 0 {
			counts[e.Key] = e.Count
		}
	}
	m.elsewhere(now)
	m.nodes[node] = part{counts, now}
}

// cover notes a report about log groups. Work may have gone unseen while a group moved or its owner was silent.
func (m *Meter) cover(groups map[uint16]uint64, now time.Time) {
	for number, epoch := range groups {
		last := m.covered[number]
		if epoch < last.epoch {
			continue
		}
		if epoch != last.epoch || now.Sub(last.at) > silenceMax {
			m.since = now
		}
		m.covered[number] = span{epoch, now}
	}
}

// uncovered returns why the sum may be incomplete, or nothing.
func (m *Meter) uncovered(now time.Time) string {
	for number, epoch := range m.epochs {
		if last := m.covered[uint16(number)]; last.epoch < epoch || now.Sub(last.at) > silenceMax {
			return fmt.Sprintf("the owner of log group %d has not reported its demand", number)
		}
	}
	return ""
}

// elsewhere forgets silent nodes, and returns the work at the others.
func (m *Meter) elsewhere(now time.Time) map[Key]int {
	sum := map[Key]int{}
	for node, p := range m.nodes {
		if now.Sub(p.at) > silenceMax {
			delete(m.nodes, node)
			continue
		}
		for k, count := range p.counts {
			sum[k] += count
		}
	}
	return sum
}
