package msg

// This file encodes and decodes the nouns of restart.go.

func appendOriginField(b []byte, field FieldNumber, o *Origin) []byte {
	if o == nil {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendStringField(b, 1, o.Caller)
	b = AppendRefField(b, 2, &o.Sender)
	b = AppendStringField(b, 3, o.Reason)
	b = AppendFixed16Field(b, 1420, o.Request)
	return CloseMessage(b, mark)
}

func (d *Decoder) origin() *Origin {
	o := new(Origin)
	for s := range d.nested("Origin") {
		switch s.Field() {
		case 1:
			o.Caller = s.Text()
		case 2:
			o.Sender = s.Ref()
		case 3:
			o.Reason = s.Text()
		case 1420:
			o.Request = s.Fixed16()
		default:
			s.Unknown()
		}
	}
	return o
}

func appendUndoElement(b []byte, field FieldNumber, u *Undo) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(u.From))
	b = AppendUvarintField(b, 2, uint64(u.Number))
	b = AppendBoolField(b, 3, u.Cleanup)
	return CloseMessage(b, mark)
}

func (d *Decoder) undo() (u Undo) {
	for s := range d.nested("Undo") {
		switch s.Field() {
		case 1:
			u.From = StepNumber(s.Uvarint())
		case 2:
			u.Number = s.Uint32()
		case 3:
			u.Cleanup = s.Bool()
		default:
			s.Unknown()
		}
	}
	return u
}

func appendRestartField(b []byte, field FieldNumber, r *Restart) []byte {
	if r == nil {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(r.Options))
	b = AppendUvarintField(b, 2, uint64(r.Undone))
	for i := range r.Skipped {
		b = appendUndoElement(b, 3, &r.Skipped[i])
	}
	for _, drop := range r.Drops {
		b = appendDropElement(b, 4, drop)
	}
	b = appendDraws(b, 5, r.Draws)
	for i := range r.Tokens {
		b = appendKeptTokenElement(b, 6, &r.Tokens[i])
	}
	return CloseMessage(b, mark)
}

func (d *Decoder) restart() *Restart {
	r := new(Restart)
	for s := range d.nested("Restart") {
		switch s.Field() {
		case 1:
			r.Options = RestartOptions(s.Uint32())
		case 2:
			r.Undone = StepNumber(s.Uvarint())
		case 3:
			r.Skipped = append(r.Skipped, s.undo())
		case 4:
			r.Drops = append(r.Drops, s.drop())
		case 5:
			r.Draws = append(r.Draws, s.draw())
		case 6:
			r.Tokens = append(r.Tokens, s.keptToken())
		default:
			s.Unknown()
		}
	}
	return r
}

func appendDropElement(b []byte, field FieldNumber, drop Drop) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(drop.Step))
	b = AppendUvarintField(b, 2, drop.Signals)
	return CloseMessage(b, mark)
}

func (d *Decoder) drop() (drop Drop) {
	for s := range d.nested("Drop") {
		switch s.Field() {
		case 1:
			drop.Step = StepNumber(s.Uvarint())
		case 2:
			drop.Signals = s.Uvarint()
		default:
			s.Unknown()
		}
	}
	return drop
}

func appendLineageField(b []byte, field FieldNumber, l *Lineage) []byte {
	if l == nil {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(l.Earlier))
	b = AppendUvarintField(b, 2, uint64(l.From))
	b = AppendUvarintField(b, 3, uint64(l.Options))
	b = appendOriginField(b, 4, l.RestartedBy)
	b = appendOriginField(b, 5, l.CancelledBy)
	b = appendOriginField(b, 6, l.TerminatedBy)
	b = AppendStringField(b, 7, l.Renewal)
	b = AppendBoolField(b, 8, l.Superseded)
	b = appendVerdictField(b, 9, l.Verdict)
	b = appendFamilyField(b, 10, l.Family)
	b = AppendBoolField(b, 11, l.Erased)
	b = AppendStringField(b, 1130, l.Undone)
	b = AppendTimeField(b, 1131, l.UndoneAt)
	b = AppendTimeField(b, 1132, l.Redoes)
	b = AppendBoolField(b, 1150, l.Replaced)
	return CloseMessage(b, mark)
}

func (d *Decoder) lineage() *Lineage {
	l := new(Lineage)
	for s := range d.nested("Lineage") {
		switch s.Field() {
		case 1:
			l.Earlier = s.Uint32()
		case 2:
			l.From = StepNumber(s.Uvarint())
		case 3:
			l.Options = RestartOptions(s.Uint32())
		case 4:
			l.RestartedBy = s.origin()
		case 5:
			l.CancelledBy = s.origin()
		case 6:
			l.TerminatedBy = s.origin()
		case 7:
			l.Renewal = s.Text()
		case 8:
			l.Superseded = s.Bool()
		case 9:
			l.Verdict = s.verdict()
		case 10:
			l.Family = s.family()
		case 11:
			l.Erased = s.Bool()
		case 1130:
			l.Undone = s.Text()
		case 1131:
			l.UndoneAt = s.Time()
		case 1132:
			l.Redoes = s.Time()
		case 1150:
			l.Replaced = s.Bool()
		default:
			s.Unknown()
		}
	}
	return l
}

// DecodeWorkflow decodes the fields that AppendWorkflow appends.
func DecodeWorkflow(b []byte) (*Workflow, error) {
	w, d := new(Workflow), NewDecoder("Workflow", b)
	for d.Next() {
		w.decodeField(&d)
	}
	return w, d.Err()
}
