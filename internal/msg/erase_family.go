package msg

// Family is kept by an erased id in a program with other applications, so that a later erasure can name what is left there
// (docs/design/clock.md#an-erased-id-keeps-its-family). It has ids, and no other data of the runs. It is replaced and never changed.
type Family struct {
	Request Fingerprint `json:",omitzero"` // of the bulk erasure that has selected the id; see Survey.ErasedBy
	Members []Member    `json:",omitzero"` // the descendants that were erased with the id
	Partial bool        `json:",omitzero"` // the id may have had further descendants

	Relation Relation `json:",omitzero"` // if the id is a remote child
}

// Member is a descendant of an erased id.
type Member struct {
	Ref          Ref
	Relation     Relation `json:",omitzero"` // of a remote child
	Refused      bool     `json:",omitzero"` // it is a remote child, and the id of its run was taken at each start
	LacksJournal bool     `json:",omitzero"` // as in ErasureReply
}

// Family returns the family that a header, which may be nil, has kept at its erasure, or nil.
func (w *Workflow) Family() *Family {
	if !w.IsErased() {
		return nil
	}
	return w.LineageOrZero().Family
}

func appendFamilyField(b []byte, field FieldNumber, f *Family) []byte {
	if f == nil {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendFixed16Field(b, 1, f.Request)
	for n := range f.Members {
		b = appendMemberElement(b, 2, &f.Members[n])
	}
	b = AppendBoolField(b, 3, f.Partial)
	return CloseMessage(AppendStringField(b, 4, string(f.Relation)), mark)
}

func appendMemberElement(b []byte, field FieldNumber, m *Member) []byte {
	b, mark := OpenMessage(b, field, len(m.Ref.Key))
	b = AppendRefField(b, 1, &m.Ref)
	b = AppendStringField(b, 2, string(m.Relation))
	b = AppendBoolField(b, 3, m.Refused)
	return CloseMessage(AppendBoolField(b, 4, m.LacksJournal), mark)
}

func (d *Decoder) family() *Family {
	f := new(Family)
	for s := range d.nested("Family") {
		switch s.Field() {
		case 1:
			f.Request = s.Fixed16()
		case 2:
			f.Members = append(f.Members, s.member())
		case 3:
			f.Partial = s.Bool()
		case 4:
			f.Relation = Relation(s.Text())
		default:
			s.Unknown()
		}
	}
	return f
}

func (d *Decoder) member() (m Member) {
	for s := range d.nested("Member") {
		switch s.Field() {
		case 1:
			m.Ref = s.Ref()
		case 2:
			m.Relation = Relation(s.Text())
		case 3:
			m.Refused = s.Bool()
		case 4:
			m.LacksJournal = s.Bool()
		default:
			s.Unknown()
		}
	}
	return m
}
