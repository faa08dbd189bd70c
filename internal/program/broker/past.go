package broker

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// Past tells the records that a source reads again from new ones. An offset is not enough, because a restored
// database gives it again.
type Past struct {
	End    uint64   // the offsets before it may have been read before the last seek, or by an earlier source
	Until  msg.Time // of the youngest of those records; 0: unknown
	Latest msg.Time // of the youngest record since that seek; 0: unknown
}

func (p *Past) fields(v *codec.Visitor) {
	codec.Number(v, 1810, 64, &p.End)
	v.Time(1811, &p.Until)
	v.Time(1812, &p.Latest)
}

// Note notes a batch that was read, and sets Record.Distinct.
func (p *Past) Note(records []Record) {
	for n := range records {
		r := &records[n]
		r.Distinct = r.Offset >= p.End || p.Until != 0 && r.Time > p.Until
		p.Latest = max(p.Latest, r.Time)
	}
}

// AfterSeek returns the past of a source that leaves an offset.
func (p *Past) AfterSeek(from uint64) Past {
	if p.Until == 0 && from < p.End { // the youngest record of an earlier source is still ahead
		return Past{End: p.End}
	}
	return Past{End: max(p.End, from), Until: max(p.Until, p.Latest)}
}
