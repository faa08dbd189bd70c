package crashtest

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
)

// The values of memoryVariable, beside the empty one for the default.
const (
	memoryWhole = "whole" // the host has no files, so the data has checkpoints
	memoryTiny  = "tiny"
)

// convertingMax is the longest time between the beginning of a conversion and the first kill. It doubles
// with each kill, so that kills hit all parts of a conversion on any machine.
const convertingMax = 4 * time.Millisecond

// StartWithCheckpoints is Start for data in the format of the releases that have all state in memory.
func StartWithCheckpoints(t *testing.T, seed uint64) *Server {
	t.Helper()
	return start(t, seed, memoryWhole)
}

// Convert kills the process. Later ones have the least memory, so they convert data with checkpoints. Convert
// kills them while they do that, until one has finished. It returns the number of these kills.
func (s *Server) Convert() (kills int) {
	s.t.Helper()
	s.memory = memoryTiny
	for alive := convertingMax; ; alive, kills = 2*alive, kills+1 {
		s.process.Kill()
		began := make(chan bool, 1) // false: it serves without a conversion
		s.message = func(message string) {
			if converts := strings.HasPrefix(message, "converting the data"); converts || message == "serving" {
				select {
				case began <- converts:
				default:
				}
			}
		}
		s.startProcess()
		select {
		case converts := <-began:
			if !converts || alive > time.Minute {
				s.waitServing()
				return kills
			}
		case <-s.process.Exited():
			s.t.Fatalf("the server has ended before its conversion: %v", s.process.Err())
		}
		<-time.After(alive/2 + time.Duration(s.random.Int64N(int64(alive/2))))
	}
}

// ProveEvictions waits until the present process has evicted and loaded rows.
func (s *Server) ProveEvictions() {
	s.t.Helper()
	ballasttest.Prove(s.t, s.address)
}
