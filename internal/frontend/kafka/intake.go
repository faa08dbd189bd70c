package kafka

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// heldBytes is the memory that the fetches of one poll should take when they are decoded. A reader holds
	// one poll while its client fetches the next.
	heldBytes = 2 << 20
	// heldBytesMax ends the decompression for one poll. The rest is fetched again.
	heldBytesMax = 2 * heldBytes
	// recordBytes is the memory of a decoded record, without its key, value and headers.
	recordBytes = 200
	// batchBytes is the size of the header of a batch.
	batchBytes = 61
	// The size of a fetch from one broker. A broker returns one batch even if it is larger. The largest size
	// takes about 10 MiB for one poll, if the records suddenly become tiny.
	fetchBytesMin, fetchBytesFirst, fetchBytesMax = 1 << 10, 32 << 10, 512 << 10
)

// errFull refuses a batch for now.
var errFull = errors.New("the reader is full")

// intake watches the fetches of a client, and bounds their memory. The client decodes a whole fetch at
// once, which compression and tiny records can make a thousand times as large.
type intake struct {
	bounded    kgo.Decompressor
	wire, cost atomic.Int64 // bytes since the last poll: as fetched, and as decoded
	answered   atomic.Bool  // a broker has answered a fetch
	// listed means that the client has asked for offsets. It does so if its first metadata lacks a partition,
	// and then moves an offset that is out of range without an error, in spite of NoResetOffset.
	listed atomic.Bool
}

// reset begins a poll, and returns the size of its fetches if the records stay alike.
func (in *intake) reset(brokers int) int32 {
	wire, cost := in.wire.Swap(0), in.cost.Swap(0)
	return int32(min(max(heldBytes*wire/max(cost, 1)/int64(brokers), fetchBytesMin), fetchBytesMax))
}

// Decompress implements kgo.Decompressor.
func (in *intake) Decompress(data []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if in.cost.Load() > heldBytesMax {
		return nil, errFull
	}
	return in.bounded.Decompress(data, codec)
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (in *intake) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	if m.NumRecords > 0 {
		in.wire.Add(int64(batchBytes + m.CompressedBytes))
		in.cost.Add(int64(batchBytes + m.UncompressedBytes + recordBytes*m.NumRecords))
	}
}

// OnBrokerRead implements kgo.HookBrokerRead. It runs before the client uses the answer.
func (in *intake) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	switch {
	case key == kmsg.ListOffsets.Int16():
		in.listed.Store(true)
	case key == kmsg.Fetch.Int16() && err == nil:
		in.answered.Store(true)
	}
}
