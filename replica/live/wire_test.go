package live

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

func TestMessageWithCutsArrivesWhole(t *testing.T) {
	cuts := []shared.Cut{{At: 1, Bytes: []byte("BC")}, {At: 2, Bytes: []byte("E")}}
	sent := message{forComponent, 7, "path", []byte("adf"), cuts}

	got, err := readMessage(bufio.NewReader(bytes.NewReader(sent.append(nil))), MessageBytesMax)

	if err != nil || string(got.body) != "aBCdEf" || got.bytes() != sent.bytes() {
		t.Errorf("got %+v and %v, want the body aBCdEf and %d bytes", got, err, sent.bytes())
	}
}
