package msg

import "testing"

func TestNoFormatHasTheNumberThatNodesOfFormat3Announce(t *testing.T) {
	if ReaderNewest == ReaderRows+1 {
		t.Errorf("released nodes announce %d and cannot read this format: take the next number", ReaderNewest)
	}
}
