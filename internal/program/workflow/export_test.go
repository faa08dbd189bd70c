package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// AwaitReads lets the end of a run wait for open reads, so that a test gets the journals of release 0.6.0. No replay asks for it.
func (r *Runtime) AwaitReads() { r.awaitsReads = true }

// ForgetWins lets the current strand repeat a Select or Any, as the programs with recorded outcomes do.
func (x *Context) ForgetWins() { x.run.strands.current.wins = nil }

// CountErrors returns the number of distinct errors that some futures keep in memory.
func CountErrors(of []*Future) int {
	distinct := map[*msg.Error]bool{}
	for _, f := range of {
		distinct[f.err] = true
	}
	return len(distinct)
}
