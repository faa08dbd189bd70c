package change

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// region is a range of a text that is replaced: remove bytes at offset by insert.
type region struct {
	offset, remove uint32
	insert         []byte
}

const (
	// blockBytes is the length of the pieces that are compared at once.
	blockBytes = 64
	// anchorBytes is the length of a piece that shows where two texts agree again. It is more than a patch costs.
	anchorBytes = 48
	// shiftBytesMax is the distance from its expected place within which an anchor is found.
	shiftBytesMax = 128
)

// difference returns the smallest region outside of which two texts are equal. Its insert
// shares the memory of after.
func difference(before, after []byte) region {
	head := commonHead(before, after)
	tail := commonTail(before[head:], after[head:])
	return region{uint32(head), uint32(len(before) - head - tail), after[head : len(after)-tail]}
}

func commonHead(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for n+blockBytes <= most && bytes.Equal(a[n:n+blockBytes], b[n:n+blockBytes]) {
		n += blockBytes
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

func commonTail(a, b []byte) int {
	most := min(len(a), len(b))
	a, b = a[len(a)-most:], b[len(b)-most:]
	n := most
	for n >= blockBytes && bytes.Equal(a[n-blockBytes:n], b[n-blockBytes:n]) {
		n -= blockBytes
	}
	for n > 0 && a[n-1] == b[n-1] {
		n--
	}
	return most - n
}

// differences fills room with regions, in the order of the text, outside of which two texts are equal.
// It splits the longest one while it can, so its time is linear in the texts.
func differences(room []region, before, after []byte) []region {
	regions := append(room[:0], difference(before, after))
	for len(regions) < len(room) {
		longest := 0
		for n, r := range regions {
			if len(r.insert) > len(regions[longest].insert) {
				longest = n
			}
		}
		left, right, ok := regions[longest].split(before)
		if !ok {
			break
		}
		regions = slices.Replace(regions, longest, longest+1, left, right)
	}
	return regions
}

// split returns two regions that make the same change, and leave out a part that stays.
func (r region) split(before []byte) (left, right region, ok bool) {
	if len(r.insert) < 4*anchorBytes {
		return left, right, false
	}
	old := before[r.offset:][:r.remove]
	for _, quarter := range [...]int{2, 1, 3} {
		from := len(r.insert) / 4 * quarter
		if at := findAnchor(old, r.insert, from); at >= 0 {
			left, right = difference(old[:at], r.insert[:from]), difference(old[at:], r.insert[from:])
			left.offset += r.offset
			right.offset += r.offset + uint32(at)
			return left, right, true
		}
	}
	return left, right, false
}

// findAnchor returns where before has the anchor at an offset of after, or -1. It prefers the same distance from
// either end, because JSON repeats itself.
func findAnchor(before, after []byte, offset int) int {
	anchor, shifted := after[offset:][:anchorBytes], offset+len(before)-len(after)
	for _, at := range [...]int{offset, shifted} {
		if 0 <= at && at <= len(before) && bytes.HasPrefix(before[at:], anchor) {
			return at
		}
	}
	from := max(min(offset, shifted)-shiftBytesMax, 0)
	to := min(max(offset, shifted)+shiftBytesMax+anchorBytes, len(before))
	if at := bytes.Index(before[from:to], anchor); at >= 0 {
		return from + at
	}
	return -1
}

// replace returns a new text with the region replaced, or an error if the text is too
// short to have that region.
func (r region) replace(before []byte) ([]byte, error) {
	end := uint64(r.offset) + uint64(r.remove)
	if end > uint64(len(before)) {
		return nil, fmt.Errorf("patch of bytes %d to %d of a root of %d bytes", r.offset, end, len(before))
	}
	b := make([]byte, 0, len(before)-int(r.remove)+len(r.insert))
	b = append(b, before[:r.offset]...)
	b = append(b, r.insert...)
	return append(b, before[end:]...), nil
}

// Patch returns the root that a ChangePatch makes of the root before it.
func Patch(before []byte, c *msg.Change) ([]byte, error) {
	return region{c.Offset, c.Remove, c.Value}.replace(before)
}
