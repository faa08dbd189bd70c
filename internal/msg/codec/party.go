package codec

import "github.com/holdfast-io/holdfast/internal/msg"

// Party returns the noun of a party, which nodes and workers send to each other.
func Party(p *msg.Party) Noun { return (*party)(p) }

type party msg.Party

func (p *party) Fields(v *Visitor) {
	Stored(v, 1, &p.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	Number(v, 2, 64, &p.Run)
	v.Fingerprint(3, (*msg.Fingerprint)(&p.Input))
	v.Text(4, (*string)(&p.Line))
	Number(v, 5, 64, &p.Permit)
	Number(v, 6, 32, &p.Attempt)
	Number(v, 7, 64, &p.Task.Run)
	Number(v, 8, 64, &p.Task.Step)
	v.Text(9, &p.Call)
}
