package crashtest

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
)

// memoryTiny is the value of memoryVariable for the least memory. The empty one gives the default.
const memoryTiny = "tiny"

// convertingMax is the longest time between the beginning of a conversion and the first kill. It doubles
// with each kill, so that kills hit all parts of a conversion on any machine.
const convertingMax = 4 * time.Millisecond

// Convert is Start for a directory with checkpoints, and with the least memory. It kills the processes while they
// convert the data, until one has finished. It returns the number of these kills.
func Convert(t *testing.T, seed uint64, dir string) (s *Server, kills int) {
	t.Helper()
	s = newServer(t, seed, dir)
	s.memory = memoryTiny
	for alive := convertingMax; ; alive, kills = 2*alive, kills+1 {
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
			if !converts && kills == 0 {
				t.Fatal("the server has found nothing to convert")
			}
			if !converts || alive > time.Minute {
				s.waitServing()
				return s, kills
			}
		case <-s.process.Exited():
			t.Fatalf("the server has ended before its conversion: %v", s.process.Err())
		}
		<-time.After(alive/2 + time.Duration(s.random.Int64N(int64(alive/2))))
		s.process.Kill()
	}
}

// ProveEvictions waits until the present process has evicted and loaded rows.
func (s *Server) ProveEvictions() {
	s.t.Helper()
	ballasttest.Prove(s.t, s.address)
}
