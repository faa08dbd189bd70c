package cli

import (
	"fmt"
	"io"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// printCensus prints the state of an overview's counts, if they are taken in the background.
func printCensus(w io.Writer, o *answer.Overview) {
	c := o.Census
	if c == nil {
		return
	}
	if !c.Incomplete {
		fmt.Fprintf(w, "counted at\t%s\n", clock(o.AsOf))
	}
	if c.Counted > 0 {
		fmt.Fprintf(w, "counting\t%d so far\n", c.Counted)
	}
	if c.Problem != "" {
		fmt.Fprintf(w, "count failed\t%s\n", printable(c.Problem))
	}
}

// printStore prints the format and the rows of the node that has answered.
func printStore(w io.Writer, o *answer.Overview) {
	s := o.Store
	if s == nil {
		return
	}
	fmt.Fprintf(w, "format\t%d\nstate in memory\t%d entities and runs, %d bytes of %d\n", o.Format, s.InMemory, s.MemoryBytes, s.MemoryLimitBytes)
	fmt.Fprintf(w, "state on disk\t%d bytes in %d files; %d bytes obsolete\n", s.DiskBytes, s.Files, s.ObsoleteBytes)
	fmt.Fprintf(w, "state read\t%d hits, %d loads, %d failed, %d blocking, %d evictions; %d held\n", s.Hits, s.Loads, s.FailedLoads, s.BlockingReads, s.Evictions, s.Held)
	fmt.Fprintf(w, "state written\t%d bytes for %d changed; waited %d ms; %d stalled\n", s.WrittenBytes, s.ChangedBytes, s.WaitMicroseconds/1000, s.Stalled)
	if s.OldKeyFiles > 0 {
		fmt.Fprintf(w, "old keys\t%d files are being encrypted again\n", s.OldKeyFiles)
	}
	if s.Problem != "" {
		fmt.Fprintf(w, "state unusable\t%s\n", printable(s.Problem))
	}
}
