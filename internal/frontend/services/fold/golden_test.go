package fold

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

func everyCommand() []frames.Frame {
	awakeable := "sign_1" + base64.RawURLEncoding.EncodeToString(append(other[:], 0, 0, 0, 17))
	return []frames.Frame{
		call(1, ""), call(3, "k"), call(5, "k"), call(7, "k"), call(9, "k"), call(11, "k"), call(13, "k"), call(15, "k"), call(17, ""),
		send(19, 60_000), sideEffect(20), proposal(20, "4"), sleep(21, 9000),
		sendSignal("go:T/k", 1), sendSignal(other.String(), 1), sendSignal("x", 17), command(frames.TypeCompleteAwakeable, 0, awakeable),
		frame(frames.TypeAttach, body{}.Bytes(4, body{}.Text(1, "T").Text(2, "k")).Number(11, 22)),
		command(frames.TypeGetOutput, 23, other.String()), command(frames.TypeGetOutput, 24, other.String()),
		command(frames.TypeGetState, 25, "n"), command(frames.TypeGetStateKeys, 26, ""),
		command(frames.TypeGetPromise, 27, "p"), command(frames.TypePeekPromise, 28, "p"), command(frames.TypeCompletePromise, 29, "p"),
		set, frame(frames.TypeEagerStateKeys, nil), frame(frames.TypeCustom, nil), command(frames.TypeClearState, 0, "n"), frame(frames.TypeClearAllState, nil),
	}
}

// folded returns each entry of a journal with its messages and its frames of the protocol.
func folded(t *testing.T, journal msg.Journal) string {
	var text strings.Builder
	c := NewCursor(&msg.TaskRun{Task: msg.Task{Run: 7}}, [16]byte{})
	for _, item := range journal {
		var o msg.Outcome
		equal(t, c.fold.replay(item, new(msg.Entry), &o), nil)
		fmt.Fprintf(&text, "entry %x\n", item)
		for _, out := range o.Sends {
			fmt.Fprintf(&text, "\tmessage %v %q kind %d step %d %q\n", out.Target, out.Handler, out.Kind, out.Step, out.Payload.Body)
		}
		for _, f := range c.News() {
			fmt.Fprintf(&text, "\tframe %04x %q\n", f.Type, f.Body)
		}
	}
	return fmt.Sprintf("%sseed %d\n", &text, c.Begin().Seed)
}

// The entries and frames in the files never change: open runs depend on them. The first has a run with everyCommand, the
// second one with shared waits and sends to Go, the third the invocation of a delayed send to Go, and the fourth
// cancellations of finished calls and a command without a receiver.
func TestStoredJournalKeepsItsMeaning(t *testing.T) {
	for _, name := range []string{"journal", "revised", "relay", "guarded"} {
		t.Run(name, func(t *testing.T) { checkStoredJournal(t, "testdata/"+name+".txt") })
	}
}

func checkStoredJournal(t *testing.T, file string) {
	golden, err := os.ReadFile(file)
	equal(t, err, nil)
	var journal msg.Journal
	for line := range strings.SplitSeq(string(golden), "\n") {
		if digits, ok := strings.CutPrefix(line, "entry "); ok {
			item, err := hex.DecodeString(digits)
			equal(t, err, nil)
			journal = append(journal, item)
		}
	}
	equal(t, folded(t, journal), string(golden))
}
