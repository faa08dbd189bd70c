package node

import "github.com/holdfast-io/holdfast/internal/store/recovery"

// unrecorded is the key of a warning of warnOfUnrecorded.
type unrecorded string

// warnOfUnrecorded logs the gaps in the record of fields, once for all log groups of the node.
func (g *group) warnOfUnrecorded(kinds recovery.NewKinds) {
	isNew := func(key unrecorded) bool {
		_, known := g.warned.LoadOrStore(key, true)
		return !known
	}

	if kinds.FieldLogFull && isNew("") {
		g.config.Logger.Warn("the record of earlier fields is full, so a renamed field may be read as zero",
			"cure", "run workflow check --allow-partial before each deployment")
	}
	for _, slot := range kinds.LeftOut {
		if isNew(unrecorded(slot)) {
			g.config.Logger.Warn("the record of earlier fields has no room for a large type, so a renamed field of it may be read as zero",
				"of", slot.Label(), "cure", "copy what you need into a type of your own")
		}
	}
}
