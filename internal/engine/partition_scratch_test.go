package engine

import (
	"strings"
	"testing"
)

// No budget counts the buffer, so a few large inputs would keep a shortage from ending.
func TestPartitionKeepsNoBufferOfALargeJournalEntry(t *testing.T) {
	const inputBytes = 256 << 10
	r := newFlowRig(t, Limits{})
	r.submitFlow("w", action{Do: "await", Name: strings.Repeat("x", inputBytes)})

	if got := cap(r.partitions[r.place(flowRef("w"))].scratch); got >= inputBytes {
		t.Errorf("got a buffer of %d bytes, want less than the %d of the input", got, inputBytes)
	}
}
