package world

import "github.com/holdfast-io/holdfast/internal/program/feed"

// valuesPerWrite is the mean number of values in a write to a stream, as at fifty values a second.
const valuesPerWrite = 3

var _ feed.Simulation = (*guest)(nil)

// IsWriteDue implements feed.Simulation. The seed decides, so that faults can come between any two values.
func (g *guest) IsWriteDue() bool { return g.Random.IntN(valuesPerWrite) == 0 }
