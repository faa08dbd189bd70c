// Package marks notes which user code runs, in memory that outlives the process. After a
// crash, the marks show which inputs may have caused it.
//
// Invariants:
//
//  1. An incomplete mark is ignored: the flag is written last.
//  2. Read accepts any bytes.
//  3. Nothing is written to the memory after Close or Erase has returned.
//  4. A Memory from NewHashing holds only fingerprints of inputs.
//
// The package does not interpret the marks; package suspects does.
package marks

import (
	"encoding/binary"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Bytes is the size of a mark: a flag, the partition, the input, and the circumstances of
// the run. Most requests without identity fit into it, and the 64 KiB of a host have room
// for the marks of several hundred handlers and activities.
const Bytes = 128

// The flags of a mark.
const (
	markNone        = 0
	markFingerprint = 1 // the input is a fingerprint
	markRequest     = 2 // the input is the request, which Read hashes
	markTurn        = 3 // the input is the point of a turn, which Read hashes
	markTask        = 4 // the same for a task
)

// The offsets of the fields in a mark. In marks of earlier versions, the input extends to
// the end, so their circumstances are arbitrary; this only changes the order of a search.
const (
	markDeaths    = 1
	markPartition = 2
	markInput     = 4
	markBegan     = 120
	markSeries    = 124
)

// Found is a run that was in progress when its process ended.
type Found struct {
	Partition msg.Partition
	Input     msg.Fingerprint
	Trial     msg.Trial
	Began     uint32 // in units of 2^16 ns; wraps after three days
}

// Memory allocates marks in memory that outlives the process. It is safe for concurrent
// use. All methods of a nil Memory do nothing.
type Memory struct {
	mu     sync.Mutex
	memory []byte
	free   []*Mark
	all    []*Mark
	taken  uint64 // number of allocations
	hashes bool   // see NewHashing
}

// Mark is a place for a mark. All methods of a nil Mark do nothing. The lock is needed
// because Memory.Close may run while an abandoned handler still uses its mark.
type Mark struct {
	mu     sync.Mutex
	memory []byte // nil: the Memory is closed, or a later run has the place
	number uint64 // value of Memory.taken at the allocation; guarded by Memory.mu
	hashes bool   // Memory.hashes
}

// New clears the memory and returns a Memory that uses it.
func New(memory []byte) *Memory {
	clear(memory)
	return &Memory{memory: memory}
}

// NewHashing is New for encrypted data. The memory is a file, so each input is hashed, although
// a short one is faster to copy.
func NewHashing(memory []byte) *Memory {
	m := New(memory)
	m.hashes = true
	return m
}

// Read returns the marked runs in the order of their places.
func Read(memory []byte) (found []Found) {
	for ; len(memory) >= Bytes; memory = memory[Bytes:] {
		one := Found{
			Partition: msg.Partition(binary.LittleEndian.Uint16(memory[markPartition:])),
			Trial:     msg.Trial{Series: binary.LittleEndian.Uint32(memory[markSeries:]), Deaths: memory[markDeaths]},
			Began:     binary.LittleEndian.Uint32(memory[markBegan:]),
		}
		switch input := memory[markInput:markBegan]; memory[0] {
		case markFingerprint:
			one.Input = msg.Fingerprint(input[:len(msg.Fingerprint{})])
		case markRequest:
			one.Input = readRequest(input)
		case markTurn, markTask:
			one.Input = readPoint(input, memory[0]).Fingerprint()
		default:
			continue
		}
		found = append(found, one)
	}
	return found
}

// putRequest writes the parts of a message that the fingerprint of an input without identity
// contains. It returns false if there is not enough room.
func putRequest(memory []byte, m *msg.Message) bool {
	to := &m.Target
	if 5*2+len(to.Namespace)+len(to.Kind)+len(to.Key)+len(m.Handler)+len(m.Payload.Body) > len(memory) {
		return false
	}
	memory = appendPart(memory[:0], to.Namespace)
	memory = appendPart(memory, to.Kind)
	memory = appendPart(memory, to.Key)
	memory = appendPart(memory, m.Handler)
	appendPart(memory, m.Payload.Body)
	return true
}

// appendPart appends a part of a request after its length.
func appendPart[T string | []byte](memory []byte, part T) []byte {
	memory = binary.LittleEndian.AppendUint16(memory, uint16(len(part)))
	if len(part) == 0 { // append would call memmove all the same
		return memory
	}
	return append(memory, part...)
}

// readRequest returns the fingerprint of a request that putRequest has written. It accepts
// any bytes, because another version may have written them.
func readRequest(memory []byte) msg.Fingerprint {
	var parts [5]string
	for n := 0; n < len(parts) && len(memory) >= 2; n++ {
		length := min(int(binary.LittleEndian.Uint16(memory)), len(memory)-2)
		parts[n], memory = string(memory[2:2+length]), memory[2+length:]
	}
	m := msg.Message{Target: msg.Ref{Namespace: parts[0], Kind: parts[1], Key: parts[2]}, Handler: parts[3]}
	m.Payload.Body = []byte(parts[4])
	return m.ContentFingerprint()
}

// Take allocates a mark. It returns nil if there is no room; the run is then not marked.
func (m *Memory) Take() *Mark {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.takeLocked()
}

// TakeLatest allocates a mark for a single run. If there is no room, it takes the place of
// the oldest run, which is then not marked any more: a run that crashes the process usually
// does so soon after its start.
func (m *Memory) TakeLatest() *Mark {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if place := m.takeLocked(); place != nil || len(m.all) == 0 {
		return place
	}
	oldest := 0
	for n, k := range m.all {
		if k.number < m.all[oldest].number {
			oldest = n
		}
	}
	m.taken++
	place := &Mark{memory: m.all[oldest].detach(), number: m.taken, hashes: m.hashes}
	m.all[oldest] = place
	return place
}

// detach clears a mark and returns its memory, which the mark does not use any more.
func (k *Mark) detach() []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	memory := k.memory
	if k.memory = nil; memory != nil {
		wipe(memory)
	}
	return memory
}

// takeLocked is Take for a caller that holds the lock.
func (m *Memory) takeLocked() *Mark {
	m.taken++
	if n := len(m.free); n > 0 {
		place := m.free[n-1]
		m.free = m.free[:n-1]
		place.number = m.taken
		return place
	}
	used := len(m.all) * Bytes
	if used+Bytes > len(m.memory) {
		return nil
	}
	place := &Mark{memory: m.memory[used : used+Bytes], number: m.taken, hashes: m.hashes}
	m.all = append(m.all, place)
	return place
}

// Put frees a mark. The caller must have cleared it.
func (m *Memory) Put(place *Mark) {
	if m == nil || place == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if place.isLost() {
		return
	}
	m.free = append(m.free, place)
}

// isLost reports whether the mark has lost its memory to TakeLatest or Close.
func (k *Mark) isLost() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.memory == nil
}

// Close makes sure that nothing is written to the memory any more.
func (m *Memory) Close() {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.memory = nil
	for _, place := range m.all {
		place.mu.Lock()
		place.memory = nil
		place.mu.Unlock()
	}
}

// Erase is Close, and also removes all marks, so that the end of the process counts against none of their runs.
func (m *Memory) Erase() {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.memory = nil
	for _, place := range m.all {
		place.detach()
	}
}

// SetTurn marks the input of a turn.
func (k *Mark) SetTurn(t *msg.Turn) {
	k.write(t.Partition, t.Trial, t.Now, func(to []byte) byte {
		if t.Mode == msg.ModeWorkflow {
			return k.putPoint(to, t.Point())
		}
		if !k.hashes && t.Input == (msg.Fingerprint{}) && putRequest(to, t.Message) {
			return markRequest
		}
		return putFingerprint(to, t.Fingerprint())
	})
}

// SetTask marks an attempt of an activity. All attempts have the same fingerprint.
func (k *Mark) SetTask(r *msg.TaskRun, began msg.Time) {
	k.write(r.Partition, r.Trial, began, func(to []byte) byte { return k.putPoint(to, r.Point()) })
}

// Append appends the mark of a run to marks that are stored elsewhere.
func Append(memory []byte, p msg.Partition, input msg.Fingerprint, trial msg.Trial, began msg.Time) []byte {
	memory = append(memory, make([]byte, Bytes)...)
	k := Mark{memory: memory[len(memory)-Bytes:]}
	k.write(p, trial, began, func(to []byte) byte { return putFingerprint(to, input) })
	return memory
}

func putFingerprint(to []byte, f msg.Fingerprint) (flag byte) {
	copy(to, f[:])
	return markFingerprint
}

// write writes a mark; put writes its input. The flag is written last, so that an incomplete
// mark is ignored.
func (k *Mark) write(p msg.Partition, trial msg.Trial, began msg.Time, put func(to []byte) (flag byte)) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.memory == nil {
		return
	}
	k.memory[markDeaths] = trial.Deaths
	binary.LittleEndian.PutUint16(k.memory[markPartition:], uint16(p))
	binary.LittleEndian.PutUint32(k.memory[markBegan:], uint32(began>>16))
	binary.LittleEndian.PutUint32(k.memory[markSeries:], trial.Series)
	flag := put(k.memory[markInput:markBegan])
	k.memory[0] = flag
}

// ForgetDeaths ends the row of deaths of the run. It stays marked, or a crash by it would be blamed on another run.
func (k *Mark) ForgetDeaths() {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.memory != nil {
		k.memory[markDeaths] = 0
	}
}

// Clear removes the mark of the run and keeps the place.
func (k *Mark) Clear() {
	if k == nil {
		return
	}
	k.mu.Lock()
	if k.memory != nil {
		wipe(k.memory)
	}
	k.mu.Unlock()
}

// wipe removes a mark, and then its input, which would stay in the file after its data is erased.
func wipe(mark []byte) {
	mark[0] = markNone
	clear(mark[markInput:markBegan])
}
