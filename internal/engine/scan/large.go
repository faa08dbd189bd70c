package scan

import "github.com/holdfast-io/holdfast/internal/msg"

// The index does not have the size of a run, so a list learns it by asking. A survey for the details of one run that has
// FromIndex set gets them only if the run is small. Otherwise its row has no Detail, and the list asks again without
// FromIndex when it has room.

// smallRunBytes is the size of the largest small run. Those of 64 requests take 16 MiB.
const smallRunBytes = 256 << 10

// RunBytesMax returns the size of the largest run whose details a survey wants, or 0 for any.
func RunBytesMax(q *msg.Survey) int {
	if q.Subject == msg.SubjectRuns && q.FromIndex && q.Key != "" && q.Depth != msg.DepthPlace && q.View == 0 {
		return smallRunBytes
	}
	return 0
}

// RunBytes returns about the memory that the details of a run keep.
func RunBytes(row *msg.Row) int {
	return max(row.Bytes, len(row.Input.Body)) + len(row.Workflow.Output.Body) + row.Workflow.ProgressBytes()
}

// WithholdLargeRun applies RunBytesMax to the findings of a survey. Unread means that the stored run was too large to be read.
func WithholdLargeRun(q *msg.Survey, f *msg.Findings, unread bool) {
	switch bytesMax := RunBytesMax(q); {
	case bytesMax == 0:
	case len(f.Rows) == 0 && unread:
		f.Rows = []msg.Row{{Place: msg.Place{Ref: msg.Ref{Kind: q.Kind, Key: q.Key}}, Partition: q.Partition}}
	case len(f.Rows) > 0 && f.Rows[0].Detail != nil && RunBytes(&f.Rows[0]) > bytesMax:
		f.Rows[0].Detail = nil
	}
}
