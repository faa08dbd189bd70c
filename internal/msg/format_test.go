package msg

import "testing"

func TestNoFormatHasTheNumberThatNodesOfFormat3Announce(t *testing.T) {
	if FormatNewest == FormatRows+1 {
		t.Errorf("released nodes announce %d and cannot read this format: take the next number", FormatNewest)
	}
	if FormatNewest == FormatBucket {
		t.Errorf("format %d means that a cluster has a bucket: take the next number", FormatNewest)
	}
}
