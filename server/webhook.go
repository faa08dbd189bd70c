package server

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/webhook"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// openHooks checks the webhooks of the flags and of the file.
func (c *connections) openHooks(flags []string, file map[string]string) error {
	c.hooks = map[string]webhook.Hook{}
	err := eachNamed("hook", flags, file, func(name, value string) (err error) {
		c.hooks[name], err = webhook.Open(value)
		return err
	})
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
