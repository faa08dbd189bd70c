package service

// Fake lets the workflows, and the activities that run within a turn, use the functions of another program, where that has
// one of the same name. Options and interceptors stay. It must precede the first turn.
func (p *Program) Fake(fakes *Program) {
	fakes.description.Carried = p.description.Carried // it runs the other attempts itself
	for name, fake := range fakes.activities {
		if own := p.activities[name]; own != nil {
			p.activities[name] = &ActivityBinding{Activity: own.Activity, At: own.At, Options: own.Options, Code: fake.Code}
		}
	}
	p.faked = map[*Workflow]*Workflow{}
	for name, fake := range fakes.kinds.All() {
		if own := p.kinds.Get(name); own != nil && fake.workflow() != nil {
			own.fake = fake.workflow().Run
			p.faked[fake.workflow()] = own.workflow()
		}
	}
}
