package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

func wide(order binary.ByteOrder, text string) string {
	encoded, _ := binary.Append(nil, order, utf16.Encode([]rune(text)))
	return string(encoded)
}

// encodings returns a text as programs save it.
func encodings(text string) map[string]string {
	return map[string]string{
		"UTF-8": text, "UTF-8 with a mark": mark + text, "UTF-8 with two marks": mark + mark + text,
		"UTF-16LE": wide(binary.LittleEndian, mark+text), "UTF-16BE": wide(binary.BigEndian, mark+text),
	}
}

func TestEveryEncodingAndLineEndGivesTheSameText(t *testing.T) {
	for _, want := range []string{"", "1", "a\n\nGrüße 😀\n", "x" + mark + "y", strings.Repeat("aä😀\n", 1000)} {
		for _, end := range []string{"\n", "\r\n", "\r", "\r\n" + mark} {
			for name, saved := range encodings(strings.ReplaceAll(want, "\n", end)) {
				for _, from := range []io.Reader{strings.NewReader(saved), iotest.OneByteReader(strings.NewReader(saved))} {
					if err := iotest.TestReader(NewReader(from), []byte(want)); err != nil {
						t.Errorf("%.20q in %s with %q: %.200v", want, name, end, err)
					}
				}
			}
		}
	}
}

func TestLineEndBetweenTwoPiecesOfALongLineCountsOnce(t *testing.T) {
	for length := 4090; length < 4100; length++ {
		line := strings.Repeat("a", length)
		if got, err := io.ReadAll(NewReader(strings.NewReader(line + "\r\n" + mark + "b"))); string(got) != line+"\nb" || err != nil {
			t.Errorf("after %d bytes: got %q, %v, want one line end", length, bytes.TrimLeft(got, "a"), err)
		}
	}
}

func TestBytesThatAreNotUTF8PassUnchanged(t *testing.T) {
	const want = "# Gr\xfc\xdfe\n\xff\xe2\x82"
	for _, saved := range []string{want, mark + want} {
		if got, err := io.ReadAll(NewReader(strings.NewReader(saved))); string(got) != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", saved, got, err, want)
		}
	}
}

func TestUTF8KeepsItsReplacementCharacters(t *testing.T) {
	const text = "a\ufffd\n"
	if err := iotest.TestReader(NewReader(strings.NewReader(mark+text)), []byte(text)); err != nil {
		t.Error(err)
	}
}

func TestOtherEncodingsAreRefusedByName(t *testing.T) {
	for saved, want := range map[string]string{
		wide(binary.LittleEndian, "ab"): "UTF-16", wide(binary.BigEndian, "ab"): "UTF-16", "a\n" + wide(binary.LittleEndian, mark+"b"): "NUL",
		"\xff\xfe\x00\x00a\x00\x00\x00": "UTF-32", "\x00\x00\xfe\xff\x00\x00\x00a": "UTF-32",
		"\xff\xfea\x00\x00\xd8b\x00": "damaged", "\xff\xfea\x00b": "damaged",
	} {
		name := filepath.Join(t.TempDir(), "saved")
		if err := os.WriteFile(name, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(name); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), name) {
			t.Errorf("%q: got %v, want the file and %s", saved, err, want)
		}
	}
}

// The reader would wait for ever at the pipe if it looked beyond a line.
func TestLineIsAvailableBeforeTheNextArrives(t *testing.T) {
	for saved, want := range map[string]string{"ab\n": "ab\n", "a\r\n": "a\n", wide(binary.LittleEndian, mark+"a\r\n"): "a\n"} {
		open, _ := io.Pipe()
		got, err := bufio.NewReader(NewReader(io.MultiReader(strings.NewReader(saved), open))).ReadString('\n')
		if got != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", saved, got, err, want)
		}
	}
}

func TestAppendKeepsTheEncoding(t *testing.T) {
	for encoding, saved := range encodings("a\r\n") {
		file, err := os.OpenFile(filepath.Join(t.TempDir(), "saved"), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		for _, text := range []string{saved, "bä\n"} {
			if err := Append(file, text); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := Read(file.Name()); string(got) != "a\nbä\n" || err != nil {
			t.Errorf("%s: got %q, %v, want both lines", encoding, got, err)
		}
	}
}

func TestBodyIsUTF8(t *testing.T) {
	bodies := encodings("[1]")
	bodies["UTF-16LE without a mark"], bodies["UTF-16BE without a mark"] = wide(binary.LittleEndian, "[1]"), wide(binary.BigEndian, "[1]")
	for name, saved := range bodies {
		got, err := Body([]byte(saved))
		if wide := strings.Contains(name, "16"); wide != (err != nil) || !wide && !bytes.Equal(got, []byte(strings.TrimPrefix(saved, mark))) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
