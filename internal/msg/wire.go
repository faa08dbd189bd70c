package msg

import (
	"encoding/binary"
	"math/bits"
)

// This file appends fields in protobuf wire format. Functions named …Field omit a
// zero value; functions named …Element never do, because an empty element of a list
// counts too. Equal nouns have equal bytes: fields are appended in the order of their
// numbers, zero values are omitted, and lengths are as short as possible.
//
// Most fields are zero. So the frequent …Field functions are a test and one call, which the compiler inlines.

// FieldNumber numbers a field of a stored message.
type FieldNumber uint32

// CriticalBelow is the first number of the fields that a reader may skip if it does
// not know them. An unknown field with a smaller number is an error.
const CriticalBelow FieldNumber = 1000

const fieldNumberMax = 1<<29 - 1 // what protobuf allows

// The wire types of protobuf.
const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2
	wireFixed32 = 5
)

// AppendUvarintField appends an unsigned number; in the schema uint32, uint64
// or an enum.
func AppendUvarintField(b []byte, field FieldNumber, v uint64) []byte {
	if v == 0 {
		return b
	}
	return appendUvarintElement(b, field, v)
}

//go:noinline
func appendUvarintElement(b []byte, field FieldNumber, v uint64) []byte {
	return appendHead(b, field, wireVarint, v)
}

// AppendVarintField appends a signed number that is rarely negative; in the
// schema int64.
func AppendVarintField(b []byte, field FieldNumber, v int64) []byte {
	return AppendUvarintField(b, field, uint64(v))
}

// AppendBoolField appends a bool; in the schema bool.
func AppendBoolField(b []byte, field FieldNumber, v bool) []byte {
	if !v {
		return b
	}
	return appendUvarintElement(b, field, 1)
}

// AppendTimeField appends a time; in the schema sfixed64, because nanoseconds
// since 1970 need nine bytes as a varint.
func AppendTimeField(b []byte, field FieldNumber, t Time) []byte {
	if t == 0 {
		return b
	}
	return appendTimeElement(b, field, t)
}

//go:noinline
func appendTimeElement(b []byte, field FieldNumber, t Time) []byte {
	return binary.LittleEndian.AppendUint64(appendTag(b, field, wireFixed64), uint64(t))
}

// AppendFixed16Field appends an id or a fingerprint; in the schema bytes, always 16.
func AppendFixed16Field(b []byte, field FieldNumber, v [16]byte) []byte {
	if v == [16]byte{} {
		return b
	}
	return AppendFixed16Element(b, field, v)
}

// AppendFixed16Element appends one element of a list of ids.
func AppendFixed16Element(b []byte, field FieldNumber, v [16]byte) []byte {
	return append(appendHead(b, field, wireBytes, 16), v[:]...)
}

// AppendBytesField appends bytes; in the schema bytes.
func AppendBytesField(b []byte, field FieldNumber, v []byte) []byte {
	if len(v) == 0 {
		return b
	}
	return AppendBytesElement(b, field, v)
}

// AppendBytesElement appends one element of a list of bytes.
func AppendBytesElement(b []byte, field FieldNumber, v []byte) []byte {
	return append(appendHead(b, field, wireBytes, uint64(len(v))), v...)
}

// AppendStringField appends a string; in the schema string if it is always valid
// UTF-8, otherwise bytes.
func AppendStringField(b []byte, field FieldNumber, v string) []byte {
	if v == "" {
		return b
	}
	return AppendStringElement(b, field, v)
}

// AppendStringElement appends one element of a list of strings.
func AppendStringElement(b []byte, field FieldNumber, v string) []byte {
	return append(appendHead(b, field, wireBytes, uint64(len(v))), v...)
}

// AppendPackedField appends a list of numbers; in the schema repeated uint32 or
// uint64, packed.
func AppendPackedField[T ~uint16 | ~uint32 | ~uint64 | ~int64](b []byte, field FieldNumber, list []T) []byte {
	if len(list) == 0 {
		return b
	}
	return appendPacked(b, field, list)
}

func appendPacked[T ~uint16 | ~uint32 | ~uint64 | ~int64](b []byte, field FieldNumber, list []T) []byte {
	b, mark := OpenMessage(b, field, 5*len(list))
	for _, v := range list {
		b = appendVarint(b, uint64(v))
	}
	return CloseMessage(b, mark)
}

// Mark is the place where a sub-message begins.
type Mark struct {
	start   int // of the tag
	content int // of the fields
	width   int // bytes reserved for the length
}

// OpenMessage begins a sub-message. Its fields are appended next, and CloseMessage
// ends it. Size is an estimate of their length; a wrong one only costs a copy of the
// sub-message.
func OpenMessage(b []byte, field FieldNumber, size int) ([]byte, Mark) {
	start := len(b)
	b = appendHead(b, field, wireBytes, uint64(size))
	if uint(size) < 0x80 {
		return b, Mark{start, len(b), 1}
	}
	return b, Mark{start, len(b), varintBytes(uint64(size))}
}

// CloseMessage ends a sub-message and keeps it even if it is empty.
func CloseMessage(b []byte, m Mark) []byte {
	size := len(b) - m.content
	if size >= 0x80 || m.width > 1 {
		return closeLong(b, m, size)
	}
	b[m.content-1] = byte(size)
	return b
}

func closeLong(b []byte, m Mark, size int) []byte {
	width := varintBytes(uint64(size))
	if width != m.width {
		b = resizeLength(b, m, width)
	}
	binary.PutUvarint(b[m.content-m.width:], uint64(size))
	return b
}

// CloseMessageField ends a sub-message and removes it if it is empty.
func CloseMessageField(b []byte, m Mark) []byte {
	if len(b) == m.content {
		return b[:m.start]
	}
	return CloseMessage(b, m)
}

// resizeLength moves the content of a sub-message so that its length has width bytes.
func resizeLength(b []byte, m Mark, width int) []byte {
	size := len(b) - m.content
	for range width - m.width {
		b = append(b, 0)
	}
	content := m.content - m.width + width
	copy(b[content:content+size], b[m.content:m.content+size])
	return b[:content+size]
}

// appendHead appends a tag and the number after it: a value or a length. Most take one byte each.
func appendHead(b []byte, field FieldNumber, wire, v uint64) []byte {
	tag := uint64(field)<<3 | wire
	if tag|v < 0x80 {
		return append(b, byte(tag), byte(v))
	}
	return binary.AppendUvarint(binary.AppendUvarint(b, tag), v)
}

func appendTag(b []byte, field FieldNumber, wire uint64) []byte {
	return appendVarint(b, uint64(field)<<3|wire)
}

func appendVarint(b []byte, v uint64) []byte {
	if v < 0x80 {
		return append(b, byte(v))
	}
	return binary.AppendUvarint(b, v)
}

func varintBytes(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }

// zigzag maps numbers near zero, also negative ones, to small unsigned numbers; in the
// schema sint64.
func zigzag(v int64) uint64 { return uint64(v)<<1 ^ uint64(v>>63) }

func unzigzag(v uint64) int64 { return int64(v>>1) ^ -int64(v&1) }
