package live

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/pools"
)

// Watch names the pool that runs the activities of HubConfig.InServer.
func (h *Hub) Watch(local *activity.Pool) {
	if h != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.local = local
	}
}

// Own returns the pools with the attempts of this node, sorted by name.
func (h *Hub) Own() []answer.Pool {
	if h == nil {
		return []answer.Pool{}
	}
	h.lock()
	list, local := h.table.Status(), h.local
	h.unlock()
	if len(h.config.InServer) == 0 || local == nil {
		return list
	}
	counts := local.Stats().Activities
	for n, a := range h.config.Description.Activities { // the counts have the same order
		if slices.Contains(h.config.InServer, a.Pool) {
			p := poolIn(&list, a.Pool)
			p.InServer = true
			p.Activities = append(p.Activities, a.Name)
			p.Running += counts[n].Running
			p.Waiting += counts[n].Queued
		}
	}
	return list
}

// poolIn finds or adds a pool in a sorted list.
func poolIn(list *[]answer.Pool, name string) *answer.Pool {
	at, found := slices.BinarySearchFunc(*list, name, func(p answer.Pool, name string) int { return strings.Compare(p.Name, name) })
	if !found {
		*list = slices.Insert(*list, at, answer.Pool{Name: name, Activities: []string{}, Workers: []answer.Worker{}})
	}
	return &(*list)[at]
}

// Share returns Own for Learn at other nodes, or nil.
func (h *Hub) Share() []byte {
	if h == nil {
		return nil
	}
	text, _ := json.Marshal(h.Own()) // texts and numbers have a JSON form
	return text
}

// Learn notes the pools of another node.
func (h *Hub) Learn(from host.NodeID, text []byte) {
	var list []answer.Pool
	if h != nil && json.Unmarshal(text, &list) == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.others[from] = list
	}
}

// Status is Own with the attempts that other nodes have shared last.
func (h *Hub) Status() []answer.Pool {
	list := h.Own()
	if h == nil {
		return list
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, other := range h.others {
		for n := range other {
			add(poolIn(&list, other[n].Name), &other[n])
		}
	}
	return list
}

// add adds the attempts of another node to a pool.
func add(p, other *answer.Pool) {
	p.Running += other.Running
	pools.AddWaits(p, other)
	pools.AddPlaces(p, other)
	for _, w := range other.Workers {
		at, found := slices.BinarySearchFunc(p.Workers, w.Name, func(w answer.Worker, name string) int { return strings.Compare(w.Name, name) })
		if found {
			p.Workers[at].Running += w.Running
			p.Workers[at].Waiting += w.Waiting
		} else if w.Running+w.Waiting > 0 {
			w.State = answer.StateUnreachable
			p.Workers = slices.Insert(p.Workers, at, w)
		}
	}
}

const (
	// warnAfter is the time for which attempts wait without a worker before the log says so.
	warnAfter = 5 * time.Second
	// warnEvery is the least time between two such lines.
	warnEvery = time.Minute
)

// planWarning plans a call of warn, unless one is planned. The caller holds the lock.
func (h *Hub) planWarning() {
	if h.warner == nil && !h.closed {
		h.warner = time.AfterFunc(max(warnAfter, warnEvery-time.Since(h.warned)), h.warn)
	}
}

// warn logs the pools that have waiting attempts, and activities that lack a worker or have stalled.
func (h *Hub) warn() {
	h.lock()
	defer h.unlock()

	h.warner = nil
	for _, p := range h.table.Status() {
		if p.Waiting == 0 {
			continue
		}
		h.warnOfPlaces(&p)
		if len(p.Unserved) > 0 && p.WaitingForAny() > 0 {
			h.warned = time.Now()
			h.config.Logger.Warn("attempts wait, and activities have no worker: start one with the command work --pool "+p.Name,
				"pool", p.Name, "waiting", p.WaitingForAny(), "activities", p.Unserved)
		} else if len(p.Stalled) > 0 {
			h.warned = time.Now()
			h.config.Logger.Warn("attempts wait, and none has ended for a minute: holdfast pools lists the holders of the slots",
				"pool", p.Name, "waiting", p.Waiting, "activities", p.Stalled)
		}
		h.planWarning()
	}
}

// warnOfPlaces logs the first place of a pool whose attempts lack a worker, and the number of such places.
func (h *Hub) warnOfPlaces(p *answer.Pool) {
	unserved := slices.DeleteFunc(slices.Clone(p.Places), func(place answer.Place) bool { return len(place.Unserved) == 0 })
	if len(unserved) == 0 {
		return
	}
	first := unserved[0]
	h.warned = time.Now()
	h.config.Logger.Warn("attempts wait, and their place has no worker: start one with the command work --pool "+first.Name,
		"pool", p.Name, "place", first.Name, "waiting", first.Waiting, "activities", first.Unserved, "places", len(unserved))
}
