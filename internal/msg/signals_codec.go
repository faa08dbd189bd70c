package msg

// This file encodes and decodes the nouns of signals.go.

func appendRunSignalsField(b []byte, field FieldNumber, s *RunSignals) []byte {
	if s == nil {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = appendSignalCounts(b, 1, s.Waiting)
	b = appendSignalCounts(b, 2, s.Unreceived)
	if s.Letters != nil {
		open, inner := OpenMessage(b, 3, 0)
		b = CloseMessage(AppendSignalLetters(open, s.Letters), inner)
	}
	return CloseMessage(b, mark)
}

func (d *Decoder) runSignals() *RunSignals {
	r := new(RunSignals)
	for s := range d.nested("RunSignals") {
		switch s.Field() {
		case 1:
			r.Waiting = append(r.Waiting, s.signalCount())
		case 2:
			r.Unreceived = append(r.Unreceived, s.signalCount())
		case 3:
			r.Letters = new(SignalLetters)
			for inner := range s.nested("SignalLetters") {
				r.Letters.decodeField(inner)
			}
		default:
			s.Unknown()
		}
	}
	return r
}

// AppendSignalLetters appends the fields of a selection.
func AppendSignalLetters(b []byte, l *SignalLetters) []byte {
	b = AppendFixed16Field(b, 1, l.First)
	b = appendSignalCounts(b, 2, l.Delivered)
	b = AppendBoolField(b, 3, l.WithBegin)
	return appendSignalCounts(b, 4, l.Carried)
}

// DecodeSignalLetters decodes the fields that AppendSignalLetters appends.
func DecodeSignalLetters(b []byte) (*SignalLetters, error) {
	l, d := new(SignalLetters), NewDecoder("SignalLetters", b)
	for d.Next() {
		l.decodeField(&d)
	}
	return l, d.Err()
}

func (l *SignalLetters) decodeField(d *Decoder) {
	switch d.Field() {
	case 1:
		l.First = d.Fixed16()
	case 2:
		l.Delivered = append(l.Delivered, d.signalCount())
	case 3:
		l.WithBegin = d.Bool()
	case 4:
		l.Carried = append(l.Carried, d.signalCount())
	default:
		d.Unknown()
	}
}

func appendSignalCounts(b []byte, field FieldNumber, counts SignalCounts) []byte {
	for _, c := range counts {
		open, mark := OpenMessage(b, field, len(c.Name))
		b = CloseMessage(AppendUvarintField(AppendStringField(open, 1, c.Name), 2, c.Count), mark)
	}
	return b
}

func (d *Decoder) signalCount() (c SignalCount) {
	for s := range d.nested("SignalCount") {
		switch s.Field() {
		case 1:
			c.Name = s.Text()
		case 2:
			c.Count = s.Uvarint()
		default:
			s.Unknown()
		}
	}
	return c
}
