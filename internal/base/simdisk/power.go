package simdisk

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
)

// Crash ends the process. Its files, mappings and locks are closed. The page cache keeps
// its writes, for the next process.
func (d *Disk) Crash() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.crash()
}

// crash is Crash for a caller that holds the lock.
func (d *Disk) crash() {
	d.endMappings()
	d.process++
	d.stopAt = -1
	clear(d.locks)
}

// endMappings copies the mapped memory of the process into the page cache, and closes the
// mappings. The caller holds the lock.
func (d *Disk) endMappings() {
	for _, m := range d.mappings {
		if m.process == d.process {
			m.flush()
			m.process = -1
		}
	}
	d.mappings = nil
}

// Choice is a choice between several results of a power cut.
type Choice struct {
	What string // a description, for failure messages
	// Options is the number of results. The first is the durable state, the last is the
	// state in the cache.
	Options int
}

// Chooser returns the number of an option, from 0. The order of its calls depends only on
// the operations on the disk.
type Chooser func(Choice) int

// KeepNone is a Chooser that loses all unsynced changes.
func KeepNone(Choice) int { return 0 }

// KeepAll is a Chooser that keeps all changes.
func KeepAll(c Choice) int { return c.Options - 1 }

// KeepSome returns a Chooser that makes random choices from a seed.
func KeepSome(seed uint64) Chooser {
	random := rand.New(rand.NewPCG(seed, 2))
	return func(c Choice) int { return random.IntN(c.Options) }
}

// KeepExactly returns a Chooser that returns the elements of a list, which must be as long
// as that of Unsynced.
func KeepExactly(list []int) Chooser {
	return func(c Choice) int {
		first := list[0]
		list = list[1:]
		return first
	}
}

// Unsynced returns the choices of a power cut at this moment.
func (d *Disk) Unsynced() []Choice {
	var list []Choice
	clone := d.Clone()
	clone.PowerCut(func(c Choice) int {
		list = append(list, c)
		return 0
	})
	return list
}

// PowerCut ends the process and drops the page cache. The chooser decides about every
// unsynced page, size and change of names. If it is nil, the disk's seed decides.
func (d *Disk) PowerCut(choose Chooser) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if choose == nil {
		choose = func(c Choice) int { return d.random.IntN(c.Options) }
	}
	d.crash()
	d.boots++
	// Files come first, including those that lose their names: so the order of the
	// choices does not depend on earlier ones.
	nodes := d.nodes()
	for _, named := range nodes {
		named.node.cut(named.name, choose)
	}
	for _, at := range slices.Sorted(maps.Keys(d.directories)) {
		d.directories[at].cut(at, choose)
	}
}

// namedNode is a file with one of its names.
type namedNode struct {
	name string
	node *inode
}

// nodes lists every file that may exist after a power cut, in a deterministic order.
func (d *Disk) nodes() []namedNode {
	var list []namedNode
	seen := make(map[*inode]bool)
	add := func(name string, n *inode) {
		if n != nil && !seen[n] {
			seen[n] = true
			list = append(list, namedNode{name, n})
		}
	}
	for _, at := range slices.Sorted(maps.Keys(d.directories)) {
		directory := d.directories[at]
		for _, names := range []map[string]*inode{directory.cache, directory.disk} {
			for _, name := range slices.Sorted(maps.Keys(names)) {
				add(path.Join(at, name), names[name])
			}
		}
		for _, change := range directory.pending {
			add(path.Join(at, change.set), change.node)
		}
	}
	return list
}

// cut applies a power cut to a file.
func (n *inode) cut(name string, choose Chooser) {
	for _, number := range n.dirtyPages() {
		versions := n.dirty[number]
		choice := choose(Choice{What: fmt.Sprintf("page %d of %s", number, name), Options: len(versions) + 1})
		if choice > 0 {
			n.disk = put(n.disk, number, versions[choice-1])
		}
	}
	if n.size != n.diskSize && choose(Choice{What: fmt.Sprintf("size %d of %s", n.size, name), Options: 2}) == 1 {
		n.diskSize = n.size
	}
	n.reload()
}

// cut applies a power cut to the names of a directory.
func (p *directory) cut(at string, choose Chooser) {
	for _, change := range p.pending {
		if choose(Choice{What: fmt.Sprintf("%v in %s", change, at), Options: 2}) == 1 {
			change.apply(p.disk)
		}
	}
	p.pending = nil
	p.cache = maps.Clone(p.disk)
}

// DropCaches drops clean pages from the cache, as a kernel does when it needs memory.
// Pages that a failed sync has lost then have their durable content.
func (d *Disk) DropCaches() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, named := range d.nodes() {
		named.node.evict()
	}
}

// Clone returns a copy of the disk and its page cache, as after a crash of the process.
// It does not copy the hook. The process continues with the original.
func (d *Disk) Clone() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := &Disk{
		seed: d.seed, random: rand.New(rand.NewPCG(d.seed, uint64(d.operations))), process: d.process + 1, boots: d.boots, serials: d.serials,
		operations: d.operations, stopAt: -1, capacity: d.capacity,
		directories: make(map[string]*directory, len(d.directories)), locks: make(map[string]bool),
	}
	copies := make(map[*inode]*inode)
	copied := func(n *inode) *inode {
		if n == nil {
			return nil
		}
		if copies[n] == nil {
			copies[n] = n.clone()
		}
		return copies[n]
	}
	for at, directory := range d.directories {
		c.directories[at] = directory.clone(copied)
	}
	for _, m := range d.mappings {
		if m.process == d.process && copies[m.node] != nil {
			(&Mapping{node: copies[m.node], bytes: m.bytes}).flush()
		}
	}
	return c
}

// clone returns a copy of the directory. Copied returns the copy of a file.
func (p *directory) clone(copied func(*inode) *inode) *directory {
	c := newDirectory()
	for name, n := range p.cache {
		c.cache[name] = copied(n)
	}
	for name, n := range p.disk {
		c.disk[name] = copied(n)
	}
	for _, change := range p.pending {
		change.node = copied(change.node)
		c.pending = append(c.pending, change)
	}
	return c
}

// Damage flips the bits of the mask in a byte of a file, on the disk and in the
// page cache.
func (d *Disk) Damage(name string, offset int64, mask byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find("damage", name)
	if err != nil {
		return err
	}
	if offset < 0 || offset >= n.size {
		return fmt.Errorf("damage byte %d of %s: the file has %d bytes", offset, name, n.size)
	}
	n.damage(offset, mask)
	return nil
}

// Blank sets the page of a file that contains the offset to zeros, on the disk and in the
// page cache.
func (d *Disk) Blank(name string, offset int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find("blank", name)
	if err != nil {
		return err
	}
	if offset < 0 || offset >= n.size {
		return fmt.Errorf("blank page at byte %d of %s: the file has %d bytes", offset, name, n.size)
	}
	n.blank(int(offset / PageBytes))
	return nil
}

// Files returns the paths and sizes of all files, sorted by path.
func (d *Disk) Files() []FileSize {
	d.mu.Lock()
	defer d.mu.Unlock()
	var list []FileSize
	for _, at := range slices.Sorted(maps.Keys(d.directories)) {
		for _, name := range slices.Sorted(maps.Keys(d.directories[at].cache)) {
			list = append(list, FileSize{path.Join(at, name), d.directories[at].cache[name].size})
		}
	}
	return list
}

// FileSize is the path and the size of a file.
type FileSize struct {
	Name  string
	Bytes int64
}

// Dump writes the paths, sizes and contents of all files, to compare disks.
func (d *Disk) Dump(w io.Writer) error {
	for _, file := range d.Files() {
		d.mu.Lock()
		n, err := d.find("dump", file.Name)
		if err != nil {
			d.mu.Unlock()
			return err
		}
		content := make([]byte, n.size)
		n.readAt(content, 0)
		d.mu.Unlock()
		if _, err := fmt.Fprintf(w, "%s %d %x\n", file.Name, file.Bytes, content); err != nil {
			return err
		}
	}
	return nil
}
