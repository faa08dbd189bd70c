package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/archive"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Config holds the settings of a partition, which never change.
type Config struct {
	Partition   msg.Partition
	Partitions  int
	Kinds       []msg.Kind
	Events      []msg.Event
	Activities  map[string]bool // names of the bound activities; nil: not known, and none is refused
	CodeVersion string
	Indexes     []view.Index // of the code; they need Rows
	Index       view.Func    // computes the rows of those and of declared ones
	Limits      Limits
	Archive     archive.Store // nil: ended runs stay in memory
	Rows        Rows          // with a Source, there is no Archive, and Open takes the place of Load
}

// Limits bounds what a partition keeps and how long it tries.
type Limits = limits.Limits
