package msg

import "testing"

func TestNoFormatHasTheNumberThatNodesOfFormat3Announce(t *testing.T) {
	if ReaderNewest == ReaderRows+1 {
		t.Errorf("released nodes announce %d and cannot read this format: take the next number", ReaderNewest)
	}
	if ReaderNewest == ReaderBucket {
		t.Errorf("format %d means that a cluster has a bucket: take the next number", ReaderNewest)
	}
}
