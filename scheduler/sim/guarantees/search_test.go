package guarantees

// search plays sequences depth first. It does not extend one that is refused, or fails before its ending.
type search struct {
	*world
	depth   int
	selects func(sequence) bool
	record  func(sequence, outcome)
}

func (s search) begin() { s.explore(s.enterPhase) }

// explore plays the sequence that ends with an action, and all that extend it.
func (s search) explore(action func()) {
	var disturbed, atRest *snapshot
	o := s.try(func() {
		action()
		if len(s.moves) > 0 && *interrupt {
			disturbed = s.branchPoint()
		}
		s.settle()
		atRest = s.branchPoint()
		s.finish()
	})
	s.record(s.sequence, o)
	if atRest == nil {
		return
	}
	s.branch(atRest, false)
	if disturbed != nil {
		s.branch(disturbed, true)
	}
}

// branchPoint returns nil if the sequence has its full length.
func (s search) branchPoint() *snapshot {
	if len(s.moves) == s.depth {
		return nil
	}
	return takeSnapshot(s.world)
}

func (s search) branch(from *snapshot, interrupts bool) {
	from.rewind()
	for _, d := range allDisturbances {
		if m := (move{d, interrupts}); d.applies(s.world) && s.selects(s.then(m)) {
			s.explore(func() { s.disturb(m) })
			from.rewind()
		}
	}
}
