package inventory

import (
	"errors"
	"io"
	"testing"
)

func TestReaderFollowsPagesAndKeepsTheirError(t *testing.T) {
	first := Field{Name: "m", Entries: []Entry{{"a", []byte("1")}}, Rest: &Cursor{Key: "b"}}
	r := Reader{Instance: &Instance{Collections: []Field{first}}, Read: func(from Cursor) (*Page, error) {
		if from.Key != "b" {
			return nil, io.ErrUnexpectedEOF
		}
		return &Page{Field: Field{Entries: []Entry{{"b", []byte("2")}}, Rest: &Cursor{Key: "c"}}}, nil
	}}
	if value, found := r.Entry("m", "b"); !found || string(value) != "2" || r.Err != nil {
		t.Errorf("got %q and %v, want the entry of the second page", value, r.Err)
	}
	if _, found := r.Entry("m", "c"); found || !errors.Is(r.Err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want the error of the third page", r.Err)
	}
}
