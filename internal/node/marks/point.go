package marks

import (
	"encoding/binary"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// A point in a mark has its run, its number, and from pointTarget on the parts of its target, each after a byte with its length.
const (
	pointNumber = 8
	pointTarget = 16
	pointParts  = 3
)

// putPoint writes a point, or its fingerprint if the point is secret or too long.
func (k *Mark) putPoint(to []byte, p msg.Point) (flag byte) {
	if k.hashes || pointTarget+pointParts+len(p.Target.Namespace)+len(p.Target.Kind)+len(p.Target.Key) > len(to) {
		return putFingerprint(to, p.Fingerprint())
	}
	binary.LittleEndian.PutUint64(to, uint64(p.Run))
	binary.LittleEndian.PutUint64(to[pointNumber:], p.Number)
	to = to[pointTarget:]
	to = putShort(to, p.Target.Namespace)
	to = putShort(to, p.Target.Kind)
	putShort(to, p.Target.Key)
	if p.Task {
		return markTask
	}
	return markTurn
}

// putShort writes a part of a target after its length, and returns the room behind it.
func putShort(to []byte, part string) []byte {
	to[0] = byte(len(part))
	if part == "" { // copy would call memmove all the same
		return to[1:]
	}
	return to[1+copy(to[1:], part):]
}

// readPoint returns the point that putPoint has written. It accepts any input of a mark.
func readPoint(input []byte, flag byte) msg.Point {
	var parts [pointParts]string
	for n, rest := 0, input[pointTarget:]; n < len(parts) && len(rest) > 0; n++ {
		end := min(1+int(rest[0]), len(rest))
		parts[n], rest = string(rest[1:end]), rest[end:]
	}
	return msg.Point{
		Target: msg.Ref{Namespace: parts[0], Kind: parts[1], Key: parts[2]}, Task: flag == markTask,
		Run: msg.Index(binary.LittleEndian.Uint64(input)), Number: binary.LittleEndian.Uint64(input[pointNumber:]),
	}
}
