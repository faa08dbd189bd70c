package topic

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file reads the bindings of CloudEvents for Kafka and NATS.

// kafkaPrefix comes before the name of an attribute in a header of Kafka, whose values have no escapes.
const kafkaPrefix = "ce_"

// usualAttributes are the four required ones, subject and time.
const usualAttributes = 6

// EventOf returns the checked event in a record, and the headers that are no part of it. The record has
// the attributes in its headers, or a whole event as its value. For a plain value, the record's ID is the
// event's, and source is its source.
func EventOf(r *broker.Record, source string) (e Event, others []msg.Header, err error) {
	e.Attributes = make([]msg.Header, 0, usualAttributes)
	for _, h := range r.Headers {
		if len(e.Attributes) > attributesBytesMax/len(HeaderPrefix) { // each Default visits all
			return e, nil, fmt.Errorf("the record has too many attributes: want at most %d bytes", attributesBytesMax)
		}
		name := strings.ToLower(h.Name)
		if attribute, ok := strings.CutPrefix(name, kafkaPrefix); ok {
			e.Default(attribute, h.Value)
		} else if attribute, ok := strings.CutPrefix(name, HeaderPrefix); ok {
			e.Default(attribute, unescape(h.Value))
		} else if name == "content-type" {
			e.ContentType = h.Value
		} else {
			others = append(others, h)
		}
	}
	if text := bytes.TrimPrefix(r.Value, []byte(byteOrderMark)); e.isWhole(text) {
		if err = checkJSON("the event", text, plain.InputLevelsMax+1); err == nil {
			e, err = parseNew(text)
		}
		return e, others, err
	}
	if media := MediaType(e.ContentType); strings.HasPrefix(media, typesOfEvents) && len(e.Attributes) == 0 {
		return e, others, fmt.Errorf("unsupported format %.64q: want %s or the headers %s…", media, TypeStructured, kafkaPrefix)
	}
	if e.Body = r.Value; isText(e.ContentType) {
		e.Form = FormText
	}
	e.Default("specversion", "1.0")
	e.Default("id", r.ID)
	e.Default("source", source)
	e.Default("type", "holdfast.record")
	return e, others, e.Check()
}

// isWhole reports whether a value is an event in the JSON format, given the headers in e.
func (e *Event) isWhole(value []byte) bool {
	if MediaType(e.ContentType) == TypeStructured {
		return true
	}
	if len(e.Attributes) > 0 || !IsJSON(e.ContentType) || !bytes.Contains(value, []byte(`"specversion"`)) {
		return false
	}
	_, err := parseStructured(value)
	return err == nil
}
