//go:build integration

package junctions

import (
	"time"

	"github.com/holdfast-io/holdfast/server"
)

// This file has the columns. Each is the type of its cells, so that the compiler checks their order.

// row is a kind of work with its cells. The table has unkeyed literals, which must have every field.
type row struct {
	work work

	Refused
	Paused
	Cancelled
	Terminated
	Restarted
	Replaced
	Parked
	Removed
	Renamed
	Homeless
	SenderGone
	Stopped
	Killed
}

// column inflicts an event on pending work. The result is that of the operator's command.
type column interface{ befall(*site) error }

// prepared is a column that needs its own version of the application from the beginning.
type prepared interface{ version() version }

// Refused is for work that its handler refuses, or a full queue if it has no handler.
type Refused fate

func (Refused) version() version   { return version{refusing: true} }
func (Refused) befall(*site) error { return nil }

// Paused is for work whose run or schedule is paused.
type Paused fate

func (Paused) befall(s *site) error {
	path := s.work.subject
	if s.work.plan != "" {
		path = schedulePath
	}
	s.resume = "POST " + path + "/resume"
	return s.command("POST "+path+"/pause", "")
}

// Cancelled is for work whose run is cancelled.
type Cancelled fate

func (Cancelled) befall(s *site) error { return s.steer("cancel", "/cancel", "") }

// steer sends the work's own form of a command, or else a request below the path of its run.
func (s *site) steer(verb, below, body string) error {
	switch own := s.work.requests[verb]; {
	case own != nil:
		return own(s)
	case s.work.turns[verb] != nil:
		return s.command("POST /v1/entities/desk/x/do", `"`+verb+`"`)
	}
	return s.command("POST "+s.work.subject+below, body)
}

// Terminated is for work whose run is terminated.
type Terminated fate

func (Terminated) befall(s *site) error { return s.steer("terminate", "/terminate", "") }

// Restarted is for work whose run is restarted from its beginning.
type Restarted fate

func (Restarted) befall(s *site) error { return s.steer("restart", "/restart?force=true", "") }

// Replaced is for work whose run is replaced by one with another input.
type Replaced fate

func (Replaced) befall(s *site) error {
	return s.steer("replace", "?on_conflict=replace", `"`+replacement+`"`)
}

// Parked is for work whose home has code that parks it.
type Parked fate

func (Parked) befall(s *site) error { return s.deploy(version{broken: s.work.home}) }

// Removed is for work whose own code a deployment lacks.
type Removed fate

func (Removed) befall(s *site) error { return s.deploy(version{removed: s.work.code}) }

// Renamed is for work whose code gets another name. Updates and signals keep the former one as an alias.
type Renamed fate

func (Renamed) befall(s *site) error { return s.deploy(version{renamed: s.work.code}) }

// Homeless is for work whose home a deployment lacks.
type Homeless fate

func (Homeless) befall(s *site) error { return s.deploy(version{removed: s.work.home}) }

// SenderGone is for work whose sender is deleted: an entity, a schedule, a source, or a run that returns and is not retained.
type SenderGone fate

func (SenderGone) version() version { return version{forgetful: true} }

func (SenderGone) befall(s *site) error {
	switch {
	case s.work.plan != "":
		return s.command("DELETE "+schedulePath, "")
	case s.work.fromSource:
		return s.command("DELETE "+sourcePath+"?force=true", "")
	case s.work.last != nil && s.work.code != job: // the boss has returned already
		return nil
	case s.work.turns != nil:
		return s.command("DELETE /v1/entities/desk/x", "")
	}
	return s.command("POST "+bossRun+"/signals/leave", "")
}

// Stopped is for work whose process is stopped in order, and started again.
type Stopped fate

func (Stopped) befall(s *site) error { return s.restart(s.processOfWork(), false) }

// Killed is for work whose process is killed, and started again.
type Killed fate

func (Killed) befall(s *site) error {
	err := s.restart(s.processOfWork(), true)
	time.Sleep(2 * server.WorkerLeaseDefault) // until the server has noticed the loss of a worker
	return err
}
