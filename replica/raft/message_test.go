package raft

import (
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/replica/codec"
)

// The bytes are those of the first version. New fields go to the end of a struct.
func TestOldRecordsAndMessagesStayReadable(t *testing.T) {
	entries := []entry{{Index: 1, Term: 2, Change: true, Data: []byte{3}}}
	s := &snapshot{Index: 4, Term: 5, Membership: membership{Members: []Member{{ID: 6, Role: Voter, Address: "a:1"}}, Highest: 7}, State: []byte{8}}
	wantDecoded(t, "2109030a0b0c01050102010103011304050e010b0605766f74657203613a31070108",
		record{Starts: 9, Ballot: ballot{Term: 10, Vote: 11, Commit: 12}, Entries: entries, Snapshot: s})
	wantDecoded(t, "25060d0e0f100105010201010301110112011304050e010b0605766f74657203613a31070108",
		message{Kind: 3, Term: 13, LogTerm: 14, Index: 15, Commit: 16, Entries: entries, Reject: true, RejectHint: 17, Context: []byte{18}, Snapshot: s})
}

func wantDecoded[T any](t *testing.T, old string, want T) {
	t.Helper()
	var got T
	b, _ := hex.DecodeString(old)
	if err := codec.Decode(b, &got); err != nil || !reflect.DeepEqual(got, want) {
		now, _ := codec.Encode(want)
		t.Errorf("got %+v, %v; want %+v, which is now %x", got, err, want, now)
	}
}
