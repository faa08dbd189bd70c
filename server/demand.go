package server

import (
	"context"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/demand"
)

// demand is httpapi.Config.Demand. A server that is not ready may not see all work.
func (s *Server) demand() (demand.Answer, *msg.Error) {
	if at := phase(s.gate.phase.Load()); at != phaseOpen {
		return demand.Answer{}, refusals[at]
	}
	return s.meter.Read(s.gate.Ready()), nil
}

// withDemand returns a handler that also serves the demand of a leader of replicas, until its term ends.
func (s *Server) withDemand(term context.Context, others http.HandlerFunc) http.Handler {
	ofTerm := httpapi.Demand(func() (demand.Answer, *msg.Error) {
		a, err := s.demand()
		if term.Err() != nil {
			return demand.Answer{}, msg.Errorf(msg.CodeUnavailable, "this replica has stopped leading: ask again")
		}
		return a, err
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == httpapi.DemandPath {
			ofTerm.ServeHTTP(w, r)
			return
		}
		others(w, r)
	})
}
