package msg

// This file reads the items of a list from an index on.

// ItemSeeker is Fields that can begin a list at an index. Those of a turn can. Those of a snapshot from another node
// can only be read from the start.
type ItemSeeker interface {
	ItemsFrom(field string, from int, yield func(index int, item []byte) bool)
}

// ItemsFrom yields the items of a list from an index on, which must not be negative. An ItemSeeker reads no earlier item.
func ItemsFrom(fields Fields, field string, from int, yield func(index int, item []byte) bool) {
	if seeker, ok := fields.(ItemSeeker); ok {
		seeker.ItemsFrom(field, from, yield)
		return
	}
	fields.Items(field, func(index int, item []byte) bool { return index < from || yield(index, item) })
}
