// Package registry keeps the deployments of services.
//
// Invariants:
//
//  1. A Table never changes, and a Follower never returns to an older one.
//  2. No answer and no error contains the headers of a deployment.
package registry

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Table is the root of the registry, as JSON.
type Table struct {
	Deployments []*Deployment `json:"deployments"`      // oldest first
	Limits      []string      `json:"limits,omitempty"` // the names of their queues, sorted
}

// Deployment is an address with services.
type Deployment struct {
	ID       string                         `json:"id"`
	URI      string                         `json:"uri"` // without a final slash
	Headers  map[string]string              `json:"headers,omitempty"`
	HTTP1    bool                           `json:"http1,omitempty"`
	Streams  bool                           `json:"streams,omitempty"` // false: the request ends after the replay
	Protocol int                            `json:"protocol"`
	Offered  [2]int                         `json:"offered"` // the lowest and highest protocol of the SDK
	SDK      string                         `json:"sdk,omitempty"`
	Services map[string]map[string]*Handler `json:"services"`           // by service and handler
	Complete bool                           `json:"complete,omitempty"` // its handlers have a Contract; releases up to 0.4.0 stored none
}

// Handler has the options of a handler, merged with those of its service. Zero means the default.
type Handler struct {
	Sort        invoke.Sort    `json:"sort"`
	Private     bool           `json:"private,omitempty"`
	Lazy        bool           `json:"lazy,omitempty"`
	ContentType string         `json:"content_type,omitempty"` // of the output
	TypesEmpty  bool           `json:"types_empty,omitempty"`  // an empty output has ContentType, too
	Inactivity  *time.Duration `json:"inactivity,omitempty"`
	Abort       time.Duration  `json:"abort,omitempty"`
	RetryFirst  time.Duration  `json:"retry_first,omitempty"`
	RetryMax    time.Duration  `json:"retry_max,omitempty"`
	RetryFactor float64        `json:"retry_factor,omitempty"`
	AttemptsMax uint32         `json:"attempts_max,omitempty"`
	Kill        bool           `json:"kill,omitempty"` // after AttemptsMax, in place of a pause
	Contract
}

// Contract has the options of a handler for its input, its retention and its last attempt.
type Contract struct {
	NeedsInput       bool          `json:"needs_input,omitempty"`
	TakesJSON        bool          `json:"takes_json,omitempty"`
	Retention        time.Duration `json:"retention,omitempty"`         // of a workflow, or an invocation with an idempotency key
	JournalRetention time.Duration `json:"journal_retention,omitempty"` // of other invocations

	KillBy string `json:"kill_by,omitempty"` // who decides on Handler.Kill; if an earlier release has stored it, empty: the handler
}

// The values of Contract.KillBy.
const (
	ByHandler = "handler"
	ByServer  = "server"
)

// Offers reports whether a deployment can be called with a version of the protocol.
func (d *Deployment) Offers(protocol int) bool {
	return protocol >= max(d.Offered[0], protocolFirst) && protocol <= d.Protocol
}

// retentionMin leaves a client the time to see an invocation that its object has started. No workflow starts that way.
const retentionMin = time.Second

// RetentionOf returns the retention that the handler asks for an invocation, or 0.
func (h *Handler) RetentionOf(in *invoke.Input) time.Duration {
	asked := h.JournalRetention
	if h.Sort == invoke.SortWorkflow || in.IdempotencyKey != "" {
		asked = h.Retention
	}
	if asked == 0 || h.Sort == invoke.SortWorkflow {
		return asked
	}
	return max(asked, retentionMin)
}

// Find looks in the deployment with an id or, without one, in the newest that has the service. Both results may be nil.
func (t *Table) Find(id, service, handler string) (*Deployment, *Handler) {
	for _, d := range slices.Backward(t.Deployments) {
		if handlers, ok := d.Services[service]; ok && (id == "" || id == d.ID) {
			return d, handlers[handler]
		}
	}
	return nil, nil
}

// Services returns the names of all services, sorted.
func (t *Table) Services() []string {
	names := []string{}
	for _, d := range t.Deployments {
		names = slices.AppendSeq(names, maps.Keys(d.Services))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// HandlerOf returns the name of any handler of a service with a sort, or "". The deployment may be nil.
func (d *Deployment) HandlerOf(service string, sort invoke.Sort) string {
	if d != nil {
		for name, h := range d.Services[service] {
			if h.Sort == sort {
				return name
			}
		}
	}
	return ""
}
