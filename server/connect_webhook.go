package server

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/webhook"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// This file sets up the receiver of webhooks, and warns when the server has refused to post to an endpoint at a private address.

// openHooks checks the webhooks of the flags and of the file, and those of the app that they do not replace.
func (c *connections) openHooks(flags []string, file map[string]string, declared []*service.Webhook) error {
	c.hooks = map[string]webhook.Hook{}
	err := eachNamed("hook", flags, file, func(name, value string) (err error) {
		c.hooks[name], err = webhook.Open(value)
		return err
	})
	for _, w := range declared {
		if _, replaced := c.hooks[w.Name]; replaced {
			continue
		}
		hook, mistake := webhook.Open(w.Scheme + ":" + w.Secrets)
		if mistake != nil {
			err = errors.Join(err, fmt.Errorf("%s: webhook %s: %w", w.At, w.Name, mistake))
		}
		c.hooks[w.Name] = hook
	}
	c.Hooks = slices.Sorted(maps.Keys(c.hooks))
	return err
}

// newHooks returns the receiver of webhooks, or nil without any. Their path then needs a login like others.
func (s *Server) newHooks() httpapi.Hooks {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holdfast_webhook_requests_total",
		Help: "Requests to webhooks, by hook and outcome. Each outcome but accepted is a refusal.",
	}, []string{"hook", "outcome"})
	s.metrics.registry.MustRegister(requests)

	c := s.config.connections
	if len(c.hooks) == 0 {
		return nil
	}
	return (&webhook.Receiver{
		Hooks: c.hooks, BodyBytesMax: s.config.BodyBytesMax, Logger: s.config.Logger, Audit: s.auditHook,
		Store: connect.Operator{Door: s.gate, Config: &c.Config}.Receive,
		Count: func(hook, outcome string) { requests.WithLabelValues(hook, outcome).Inc() },
	}).Receive
}

// auditHook adds a refused delivery to the file of the audit log. The server's log has its own line.
func (s *Server) auditHook(r *http.Request, hook, reason string) {
	if s.config.Access.AuditLog != "" {
		shown := *r
		shown.URL = &url.URL{Path: httpapi.HooksPath + hook}
		s.guard.Refused(&shown, http.StatusUnauthorized, errors.New(reason))
	}
}

// privateEndpoints remembers that this process has refused to post to an endpoint at a private address.
// The cure is a flag, and so a new process. The terms of a replica share it.
type privateEndpoints struct{ refused atomic.Bool }

func (p *privateEndpoints) noteRefusal() { p.refused.Store(true) }

// warnings names the flag for as long as an overview has endpoints that may need it.
func (p *privateEndpoints) warnings(o *answer.Overview) []string {
	hasTrouble := len(o.EndpointsFailing) > 0 || len(o.EndpointsOff) > 0
	if !hasTrouble || !p.refused.Load() {
		return nil
	}
	return []string{"an endpoint of a feed has failed because its address is private: " +
		"if customers may use that address, start the server with a prefix of the URL in --allow-endpoint"}
}
