// Package object keeps the state, the promises and the queue of each key of a service.
//
// Invariants:
//
//  1. Each place of the queue has sent one message with its number as the step. Only the reply removes the place.
//  2. Only the run at the head changes the state.
package object

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Kind describes the objects.
func Kind() msg.Kind { panic("unbuilt") }

// View shows objects to operators.
func View() program.View { panic("unbuilt") }

// Turn runs a handler. The state of a workflow lasts for the retention after the end of its run.
func Turn(t *msg.Turn, retention time.Duration) *msg.Outcome { panic("unbuilt") }
