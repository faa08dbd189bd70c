package compressed

// Goal: a record comes back from its compressed form, which no other reader mistakes for a record. Method: seeded
// records, one stored form that never changes, and damaged bytes.

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// turn returns a record that has a value twice.
func turn(value []byte) *msg.Record {
	return &msg.Record{
		Kind: msg.RecordStep, Partition: 17, Index: 300, Time: 1_760_000_000_000_000_001, Instance: msg.Ref{Kind: "fulfil", Key: "a"},
		Changes: []msg.Change{{Kind: msg.ChangeRoot, Value: value}}, Tasks: []msg.Task{{Step: 2, Input: msg.Payload{Body: value}}},
	}
}

func noise(random *rand.Rand, size int) []byte {
	value := make([]byte, size)
	for i := range value {
		value[i] = byte(random.Uint32())
	}
	return value
}

func TestRecordsComeBackAndKeepTheirHead(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var stored []byte
	for range 300 {
		var value []byte
		for range 30 + random.IntN(200) {
			value = fmt.Appendf(value, `{"sku":"%x"},`, noise(random, 4))
		}
		r := turn(value)
		r.Kind *= msg.RecordKind(random.IntN(2))
		r.Partition = msg.Partition(random.Uint32() >> random.IntN(40))
		r.Index = msg.Index(random.Uint64() >> random.IntN(80))
		r.Time *= msg.Time(random.IntN(2))
		record := msg.AppendRecord(nil, r)
		var ok bool
		if stored, ok = Compress(stored, record); !ok || len(stored) > len(record)/2 {
			t.Fatalf("got %d of %d bytes (%v), want the value once", len(stored), len(record), ok)
		}
		for _, form := range [][]byte{stored, record} {
			if got, err := Expand(form); err != nil || !bytes.Equal(got, record) {
				t.Fatalf("got %x and %v, want %x", got, err, record)
			}
		}
		if p, err := msg.PartitionOfRecord(stored); p != r.Partition || err != nil {
			t.Fatalf("got partition %d and %v, want %d", p, err, r.Partition)
		}
		if _, err := msg.DecodeRecord(stored); !errors.Is(err, msg.ErrUnknownField) {
			t.Fatalf("a reader without this package got %v, want %v", err, msg.ErrUnknownField)
		}
	}
}

func TestSomeRecordsStayAsTheyAre(t *testing.T) {
	once := turn(noise(rand.New(rand.NewPCG(2, 2)), 4000))
	once.Tasks = nil
	for name, record := range map[string]*msg.Record{
		"small":           turn(make([]byte, 400)),
		"huge":            turn(make([]byte, recordBytesMax/2)),
		"without repeats": once,
	} {
		if _, ok := Compress(nil, msg.AppendRecord(nil, record)); ok {
			t.Errorf("a record that is %s was compressed", name)
		}
	}
}

func TestBestRatioIsExpanded(t *testing.T) {
	want := turn(make([]byte, recordBytesMax/2-100))
	stored, ok := Compress(nil, msg.AppendRecord(nil, want))
	if got, err := Decode(stored); !ok || err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("compressed: %v, error: %v; want the same record", ok, err)
	}
}

// golden is a record of format 6. All later versions must read it.
const golden = "0801101118ac02210100b0d4acc66c18e203678109882a0b120666756c66696c1a01614ab504080122b0047b22736b75223a2274656122" +
	"7d2cfe0e00fe0e00fe0e00fe0e00fe0e00fe0e00fe0e00fe0e00860e00248a02b804100222b30412fe3c02fe3c02fe3c02fe3c02fe3c02" +
	"fe3c02fe3c02fe3c02c63c02"

func goldenBytes(tb testing.TB) []byte {
	tb.Helper()
	stored, err := hex.DecodeString(golden)
	if err != nil {
		tb.Fatal(err)
	}
	return stored
}

func TestStoredRecordStaysReadable(t *testing.T) {
	want := turn([]byte(strings.Repeat(`{"sku":"tea"},`, 40)))
	if got, err := Decode(goldenBytes(t)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
}

func TestDamageIsAnError(t *testing.T) {
	stored := goldenBytes(t)
	damaged := [][]byte{append(bytes.Clone(stored), 0), {0xe2, 0x03, 5, 0xff, 0xff, 0xff, 0xff, 0x07}}
	for size := headBytes(stored) + 1; size < len(stored); size++ {
		damaged = append(damaged, stored[:size])
	}
	for _, b := range damaged {
		if _, err := Decode(b); !errors.Is(err, msg.ErrMalformed) {
			t.Errorf("%x: got %v, want %v", b, err, msg.ErrMalformed)
		}
	}
}

func FuzzExpand(f *testing.F) {
	f.Add(goldenBytes(f))
	f.Fuzz(func(t *testing.T, stored []byte) {
		if record, _ := Expand(stored); len(record) > (ratioMax+1)*len(stored) {
			t.Errorf("%x expands to %d bytes", stored, len(record))
		}
	})
}
