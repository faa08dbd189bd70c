//go:build integration

package junctions

import (
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
)

// This file has the row of an outbox. A bubble has no sockets, so a broker in memory stands for the table; package
// outbox checks that a real one keeps the same contract.

const outboxURL = "db=postgres://shop@127.0.0.1:1/shop"

var outboxRun = work{name: "run from an outbox", code: job, home: job, subject: jobRun, fromSource: true,
	step: func(*handles, *runCtx) *future { return nil }}

var outboxRows = []row{{
	outboxRun,
	Refused(done),
	Paused(jobPaused + later),
	Cancelled(jobCancelled),
	Terminated(jobTerminated),
	Restarted(done + jobTerminated),
	Replaced(jobTerminated),
	Parked(jobParked + later),
	Removed(jobParked + later),
	Renamed(jobParked + later),
	Homeless(jobParked + later),
	SenderGone(done), Stopped(done), Killed(done),
}}

func (w *work) isOfOutbox() bool { return w.name == outboxRun.name }

// brokers returns the brokers of the server, and their drivers.
func (s *site) brokers() ([]string, map[string]broker.Driver) {
	if !s.work.isOfOutbox() {
		return nil, nil
	}
	if s.outbox == nil {
		s.outbox = new(brokertest.Memory)
	}
	return []string{outboxURL}, map[string]broker.Driver{"postgres": func(broker.Config) (broker.Conn, error) { return s.outbox, nil }}
}

// commitRow adds one row to the outbox, and sets its source.
func (s *site) commitRow() {
	s.outbox.Append("jobs", broker.Record{Key: []byte("x"), Value: []byte(`""`)})
	s.must("PUT "+sourcePath, `{"from":"db/jobs","to":"workflow/job"}`)
}
