package lsm

// This file reads ahead in the files of values on another machine. A scan or a compaction takes turns between up to
// apartDepthMax of them, so Pebble sees no sequence, and would make a request for each value and one for its index.

const (
	// valueSlices are read at once: about 30 finished runs.
	valueSlices = 8
	// indexSlices are the end of a file, which has its index.
	indexSlices = 3
	// valueReaderBytes is about the memory of both windows of a reader.
	valueReaderBytes = (valueSlices + indexSlices) * sliceBytes
	// valueReadersMin lets a scan run beside a compaction. A node with fewer writes no files of values.
	valueReadersMin = 2 * apartDepthMax
)

// loadValues is load for such a file. Only a read that continues the last one fetches more than it needs.
func (r *reader) loadValues(first, count int) (*window, error) {
	if w := r.index.Load(); w.has(first) {
		return w, nil
	}
	kept := &r.ahead
	left := int((r.size-1)/sliceBytes) + 1 - first
	switch last := kept.Load(); {
	case left <= indexSlices:
		kept, count = &r.index, left
	case last.has(first - 1):
		count = valueSlices
	case last.has(first+count-1) || last.has(first+count): // a scan backwards
		first, count = max(first+count-valueSlices, 0), valueSlices
	}
	w, err := r.disk.read(nil, r.table, first, count)
	if err == nil {
		r.disk.pool.values.keep(r, kept, w)
	}
	return w, err
}
