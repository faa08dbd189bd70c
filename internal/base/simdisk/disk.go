package simdisk

import (
	"fmt"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
)

// Disk is a simulated disk. One process at a time uses it. It is safe for concurrent use,
// but results are only reproducible if the order of the calls is.
type Disk struct {
	hook func(Op) Fault

	mu         sync.Mutex
	seed       uint64
	random     *rand.Rand
	process    int    // number of the current process; handles of older ones fail
	boots      int    // power cuts so far
	serials    uint64 // files that were created so far
	operations int64
	stopAt     int64 // value of operations from which on changes fail; -1: none
	capacity   int64 // bytes; 0: no limit

	directories map[string]*directory // by path
	locks       map[string]bool
	mappings    []*Mapping
}

// directory has cached and durable names. Directories themselves are durable at once.
type directory struct {
	cache, disk map[string]*inode
	pending     []nameChange
}

// nameChange is an atomic change of names.
type nameChange struct {
	set    string // empty: none
	node   *inode
	delete string // empty: none
}

// apply applies the change to names.
func (c nameChange) apply(names map[string]*inode) {
	if c.delete != "" {
		delete(names, c.delete)
	}
	if c.set != "" {
		names[c.set] = c.node
	}
}

// String describes the change.
func (c nameChange) String() string {
	switch {
	case c.delete == "":
		return "create " + c.set
	case c.set == "":
		return "remove " + c.delete
	}
	return "rename " + c.delete + " to " + c.set
}

// NewDisk returns an empty disk. The seed determines choices for which there is no Chooser.
func NewDisk(seed uint64) *Disk {
	return &Disk{
		seed: seed, random: rand.New(rand.NewPCG(seed, 1)), stopAt: -1,
		directories: map[string]*directory{"/": newDirectory(), ".": newDirectory()},
		locks:       make(map[string]bool),
	}
}

// newDirectory returns an empty directory.
func newDirectory() *directory {
	return &directory{cache: make(map[string]*inode), disk: make(map[string]*inode)}
}

// SetCapacity limits the size of all files, in bytes; 0 is no limit. Each page that was
// written or allocated takes PageBytes.
func (d *Disk) SetCapacity(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.capacity = bytes
}

// Free returns the free space in bytes. It is the same in every directory.
func (d *Disk) Free(string) (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.capacity == 0 {
		return math.MaxInt64, nil
	}
	return max(0, d.capacity-d.used()), nil
}

// Used returns the space that files take, in bytes.
func (d *Disk) Used() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.used()
}

// used returns the size of all pages of files with a name.
func (d *Disk) used() int64 {
	var pages int64
	for _, directory := range d.directories {
		for _, n := range directory.cache {
			for _, held := range n.held {
				if held {
					pages++
				}
			}
		}
	}
	return pages * PageBytes
}

// fits reports whether there is space for more pages.
func (d *Disk) fits(pages int64) bool {
	return d.capacity == 0 || d.used()+pages*PageBytes <= d.capacity
}

// split returns the directory of a path, which must exist, and the last name.
func (d *Disk) split(operation, name string) (*directory, string, error) {
	parent, base := path.Split(clean(name))
	found, ok := d.directories[clean(parent)]
	if !ok {
		return nil, "", &fs.PathError{Op: operation, Path: name, Err: syscall.ENOENT}
	}
	return found, base, nil
}

// clean returns the canonical form of a path.
func clean(name string) string { return path.Clean(filepath.ToSlash(name)) }

// find returns the file with a name.
func (d *Disk) find(operation, name string) (*inode, error) {
	parent, base, err := d.split(operation, name)
	if err != nil {
		return nil, err
	}
	n, ok := parent.cache[base]
	if !ok {
		return nil, &fs.PathError{Op: operation, Path: name, Err: syscall.ENOENT}
	}
	return n, nil
}

// change changes names. The change is not durable.
func (p *directory) change(c nameChange) {
	c.apply(p.cache)
	p.pending = append(p.pending, c)
}

// OpenFile opens a file with the flags of package os.
func (d *Disk) OpenFile(name string, flag int) (*File, error) {
	process, kind := d.current(), OpOpen
	if flag&(os.O_CREATE|os.O_TRUNC) != 0 {
		kind = OpCreate
	}
	fault, err := d.beginOp(process, Op{Kind: kind, Name: name})
	if err != nil || fault.Err != nil {
		return nil, faultOf("open", name, err, fault)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	parent, base, err := d.split("open", name)
	if err != nil {
		return nil, err
	}
	n, ok := parent.cache[base]
	switch {
	case !ok && flag&os.O_CREATE == 0:
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOENT}
	case ok && flag&os.O_EXCL != 0:
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EEXIST}
	case !ok:
		d.serials++
		n = newInode(d.serials)
		parent.change(nameChange{set: base, node: n})
	case flag&os.O_TRUNC != 0:
		n.truncate(0)
	}
	return &File{disk: d, node: n, name: name, process: process, readOnly: flag&(os.O_WRONLY|os.O_RDWR) == 0}, nil
}

// current returns the number of the current process.
func (d *Disk) current() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.process
}

// faultOf returns the error of an operation that a fault or the end of its process
// prevents.
func faultOf(operation, name string, err error, fault Fault) error {
	if err != nil {
		return err
	}
	if fault.Err != nil {
		return &fs.PathError{Op: operation, Path: name, Err: fault.Err}
	}
	return nil
}

// MkdirAll creates a directory and its parents.
func (d *Disk) MkdirAll(name string) error {
	fault, err := d.beginOp(d.current(), Op{Kind: OpMakeDir, Name: name})
	if err := faultOf("mkdir", name, err, fault); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for at := clean(name); d.directories[at] == nil; at = path.Dir(at) {
		d.directories[at] = newDirectory()
	}
	return nil
}

// ReadDir lists the names in a directory, sorted.
func (d *Disk) ReadDir(name string) ([]string, error) {
	fault, err := d.beginOp(d.current(), Op{Kind: OpReadDir, Name: name})
	if err := faultOf("readdir", name, err, fault); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	at := clean(name)
	found, ok := d.directories[at]
	if !ok {
		return nil, &fs.PathError{Op: "readdir", Path: name, Err: syscall.ENOENT}
	}
	names := slices.Collect(maps.Keys(found.cache))
	for other := range d.directories {
		if other != at && path.Dir(other) == at {
			names = append(names, path.Base(other))
		}
	}
	slices.Sort(names)
	return names, nil
}

// Size returns the length of a file in bytes.
func (d *Disk) Size(name string) (int64, error) {
	fault, err := d.beginOp(d.current(), Op{Kind: OpSize, Name: name})
	if err := faultOf("stat", name, err, fault); err != nil {
		return 0, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find("stat", name)
	if err != nil {
		return 0, err
	}
	return n.size, nil
}

// Serial returns the unique number of a file.
func (d *Disk) Serial(name string) (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find("stat", name)
	if err != nil {
		return 0, err
	}
	return n.serial, nil
}

// Boot returns the id of the machine's current run, which a power cut ends.
func (d *Disk) Boot() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprintf("boot %d", d.boots)
}

// Rename renames a file within its directory.
func (d *Disk) Rename(from, to string) error {
	fault, err := d.beginOp(d.current(), Op{Kind: OpRename, Name: from, To: to})
	if err := faultOf("rename", from, err, fault); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find("rename", from)
	if err != nil {
		return err
	}
	parent, base, err := d.split("rename", to)
	if err != nil {
		return err
	}
	if path.Dir(clean(from)) != path.Dir(clean(to)) {
		return &fs.PathError{Op: "rename", Path: to, Err: syscall.EXDEV}
	}
	parent.change(nameChange{set: base, node: n, delete: path.Base(clean(from))})
	return nil
}

// Remove deletes a file.
func (d *Disk) Remove(name string) error {
	fault, err := d.beginOp(d.current(), Op{Kind: OpRemove, Name: name})
	if err := faultOf("remove", name, err, fault); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, err := d.find("remove", name); err != nil {
		return err
	}
	parent, base, err := d.split("remove", name)
	if err != nil {
		return err
	}
	parent.change(nameChange{delete: base})
	return nil
}

// SyncDir makes the names in a directory durable.
func (d *Disk) SyncDir(name string) error {
	fault, err := d.beginOp(d.current(), Op{Kind: OpSyncDir, Name: name})
	if err := faultOf("sync", name, err, fault); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	found, ok := d.directories[clean(name)]
	if !ok {
		return &fs.PathError{Op: "sync", Path: name, Err: syscall.ENOENT}
	}
	for _, change := range found.pending {
		change.apply(found.disk)
	}
	found.pending = nil
	return nil
}

// Lock acquires a lock, which Close or the end of the process releases. It returns
// ErrLocked if the lock is held.
func (d *Disk) Lock(name string) (*Lock, error) {
	process := d.current()
	fault, err := d.beginOp(process, Op{Kind: OpLock, Name: name})
	if err := faultOf("lock", name, err, fault); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	at := clean(name)
	if d.locks[at] {
		return nil, fmt.Errorf("lock %s: %w", name, ErrLocked)
	}
	d.locks[at] = true
	return &Lock{disk: d, name: at, process: process}, nil
}

// Lock is a held lock.
type Lock struct {
	disk    *Disk
	name    string
	process int
}

// Close releases the lock.
func (l *Lock) Close() error {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	if l.process == l.disk.process {
		delete(l.disk.locks, l.name)
	}
	return nil
}
