package service

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

func TestOpaqueValueWithoutATimeLosesOnlyFieldsOfTheLatestType(t *testing.T) {
	s := &slot{name: "s", paths: func() []string { return []string{"ID"} }}
	log := msg.NewFieldLog(nil)
	for _, paths := range [][]string{{"Cents", "ID", "Tax"}, {"ID", "Tax"}} {
		log = msg.NewFieldLog(append(log.Rules(), log.Changes([]msg.SlotFields{{Slot: "s", Paths: paths}}, 10)...))
	}
	for at, want := range map[msg.Time][]fieldLoss{
		msg.AnyTime: {{path: "Cents", doubt: true}, {path: "Tax"}}, 9: {{path: "Cents"}, {path: "Tax"}}, 11: {{path: "Tax"}},
	} {
		if got := s.losses(shape.Reading{Opaque: true}, log, at); !slices.Equal(got, want) {
			t.Errorf("at %d: got %+v, want %+v", at, got, want)
		}
	}
}
