package simdisk

import (
	"maps"
	"slices"
)

// PageBytes is the size of a page, which the disk writes atomically.
const PageBytes = 4096

// versionsMax bounds the versions of a page that a power cut can leave. When there are
// more, the second oldest is dropped.
const versionsMax = 16

// page is immutable once it is stored, so that copies of a disk can share it. A nil
// pointer stands for a page of zeros.
type page [PageBytes]byte

// inode is a file without its names.
type inode struct {
	serial uint64
	cache  []*page
	disk   []*page // durable
	// dirty has the unsynced versions of each page, oldest first. A failed sync can
	// leave a page that is not dirty, though its cache and disk differ.
	dirty map[int][]*page

	size, diskSize int64
	held           map[int]bool // pages that take space
}

// newInode returns an empty file.
func newInode(serial uint64) *inode {
	return &inode{serial: serial, dirty: make(map[int][]*page), held: make(map[int]bool)}
}

// at returns a page, or nil behind the end.
func at(pages []*page, number int) *page {
	if number >= len(pages) {
		return nil
	}
	return pages[number]
}

// put sets a page, and returns the extended list.
func put(pages []*page, number int, p *page) []*page {
	for len(pages) <= number {
		pages = append(pages, nil)
	}
	pages[number] = p
	return pages
}

// readAt reads from the cache.
func (n *inode) readAt(b []byte, offset int64) int {
	if offset >= n.size {
		return 0
	}
	b = b[:min(int64(len(b)), n.size-offset)]
	for done := 0; done < len(b); {
		number, from := int((offset+int64(done))/PageBytes), int((offset+int64(done))%PageBytes)
		part := b[done:min(len(b), done+PageBytes-from)]
		if p := at(n.cache, number); p != nil {
			copy(part, p[from:])
		} else {
			clear(part)
		}
		done += len(part)
	}
	return len(b)
}

// writeAt writes to the cache.
func (n *inode) writeAt(b []byte, offset int64) {
	for done := 0; done < len(b); {
		number, from := int((offset+int64(done))/PageBytes), int((offset+int64(done))%PageBytes)
		part := b[done:min(len(b), done+PageBytes-from)]
		next := new(page)
		if p := at(n.cache, number); p != nil {
			*next = *p
		}
		copy(next[from:], part)
		n.setPage(number, next)
		done += len(part)
	}
	n.size = max(n.size, offset+int64(len(b)))
}

// setPage sets a page in the cache, which makes it dirty.
func (n *inode) setPage(number int, p *page) {
	n.cache = put(n.cache, number, p)
	n.held[number] = true
	versions := append(n.dirty[number], p)
	if len(versions) > versionsMax {
		versions = slices.Delete(versions, 1, 2)
	}
	n.dirty[number] = versions
}

// truncate sets the size. Bytes behind it become zeros.
func (n *inode) truncate(size int64) {
	for number := int(size / PageBytes); number < len(n.cache); number++ {
		old := n.cache[number]
		if old == nil {
			continue
		}
		var next *page
		if keep := size - int64(number)*PageBytes; keep > 0 {
			next = new(page)
			copy(next[:keep], old[:])
		}
		n.setPage(number, next)
	}
	maps.DeleteFunc(n.held, func(number int, _ bool) bool { return int64(number)*PageBytes >= size })
	n.size = size
}

// sync makes the cache durable.
func (n *inode) sync() {
	for number, versions := range n.dirty {
		n.disk = put(n.disk, number, versions[len(versions)-1])
	}
	clear(n.dirty)
	n.diskSize = n.size
}

// failSync makes the pages durable for which keep returns true. It marks all pages as
// clean, so that no later sync writes the others.
func (n *inode) failSync(keep func() bool) {
	for _, number := range n.dirtyPages() {
		if versions := n.dirty[number]; keep() {
			n.disk = put(n.disk, number, versions[len(versions)-1])
		}
	}
	clear(n.dirty)
	if keep() {
		n.diskSize = n.size
	}
}

// dirtyPages returns the numbers of the dirty pages, sorted.
func (n *inode) dirtyPages() []int { return slices.Sorted(maps.Keys(n.dirty)) }

// evict reloads clean pages from the disk.
func (n *inode) evict() {
	for number := range n.cache {
		if _, dirty := n.dirty[number]; !dirty {
			n.cache[number] = at(n.disk, number)
		}
	}
}

// reload replaces the cache by the durable content.
func (n *inode) reload() {
	n.cache = slices.Clone(n.disk)
	clear(n.dirty)
	n.size = n.diskSize
	clear(n.held)
	for number, p := range n.cache {
		if p != nil && int64(number)*PageBytes < n.size {
			n.held[number] = true
		}
	}
}

// clone returns a copy of the file, which shares its pages.
func (n *inode) clone() *inode {
	c := &inode{
		serial: n.serial,
		cache:  slices.Clone(n.cache), disk: slices.Clone(n.disk),
		size: n.size, diskSize: n.diskSize,
		dirty: make(map[int][]*page, len(n.dirty)), held: maps.Clone(n.held),
	}
	for number, versions := range n.dirty {
		c.dirty[number] = slices.Clone(versions)
	}
	return c
}

// blank sets a page to zeros, in the cache and on the disk.
func (n *inode) blank(number int) {
	n.cache = put(n.cache, number, nil)
	n.disk = put(n.disk, number, nil)
	for i := range n.dirty[number] {
		n.dirty[number][i] = nil
	}
}

// damage flips the bits of the mask in a byte, in the cache and on the disk.
func (n *inode) damage(offset int64, mask byte) {
	number, from := int(offset/PageBytes), offset%PageBytes
	flip := func(p *page) *page {
		next := new(page)
		if p != nil {
			*next = *p
		}
		next[from] ^= mask
		return next
	}
	cached, durable := at(n.cache, number), at(n.disk, number)
	n.cache = put(n.cache, number, flip(cached))
	n.disk = put(n.disk, number, flip(durable))
	for i, p := range n.dirty[number] {
		n.dirty[number][i] = flip(p)
	}
}
