package guarantees

import (
	"fmt"
	"io"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
)

type sequence struct {
	setting
	moves []move
}

// move is a disturbance with its timing.
type move struct {
	*disturbance
	interrupts bool // it comes while the previous one is being handled
}

func (s sequence) then(m move) sequence { return sequence{s.setting, append(slices.Clip(s.moves), m)} }

func (s sequence) String() string {
	name := s.setting.String()
	for i, m := range s.moves {
		if m.interrupts {
			name += "+"
		} else if i > 0 {
			name += ","
		}
		name += m.name
	}
	return name
}

func parseSequence(name string) (sequence, error) {
	parts := regexp.MustCompile("^([^/]+/[^/:]+)([^/]*)(/[^/]+/)(.*)$").FindStringSubmatch(name)
	plain := plainSettings()
	i := slices.IndexFunc(plain, func(s setting) bool { return parts != nil && s.String() == parts[1]+parts[3] })
	if i < 0 {
		return sequence{}, fmt.Errorf("%q does not begin with a known PHASE/SERVICE/CLUSTER/", name)
	}
	s := sequence{setting: plain[i]}
	for _, name := range strings.Split(parts[2], ":")[1:] {
		v := find(slices.Concat(factors...), func(v *variation) bool { return v.name == name })
		if v == nil {
			return s, fmt.Errorf("there is no variation %q", name)
		}
		s.setting = s.with(v)
	}
	for _, match := range regexp.MustCompile("([+,]?)([^+,]+)").FindAllStringSubmatch(parts[4], -1) {
		d := find(allDisturbances, func(d *disturbance) bool { return d.name == match[2] })
		if d == nil {
			return s, fmt.Errorf("there is no disturbance %q", match[2])
		}
		s = s.then(move{d, match[1] == "+"})
	}
	return s, nil
}

// shrink drops the variations that a violation does not need.
func (s sequence) shrink(v violation) sequence {
	for i := len(s.variations) - 1; i >= 0; i-- {
		fewer := slices.Delete(slices.Clone(s.variations), i, i+1)
		shorter := sequence{newSetting(s.phase, s.service, s.isRoomy, fewer...), s.moves}
		if found := shorter.play(nil).violation; found != nil && *found == v {
			s = shorter
		}
	}
	return s
}

type outcome struct {
	violation *violation
	isRefused bool
}

// try runs a part of a sequence. After a violation or refusal, the world must be rewound or discarded.
func (w *world) try(part func()) (o outcome) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case refusal:
			o.isRefused = true
		case violation:
			o.violation = &cause
		default:
			w.tracef("%s", debug.Stack())
			o.violation = &violation{0, fmt.Sprint("panic: ", cause)}
		}
	}()
	part()
	return outcome{}
}

// play runs a sequence from an empty cluster.
func (s sequence) play(trace io.Writer) outcome {
	w := newWorld(s.setting, trace)
	return w.try(func() {
		w.enterPhase()
		for _, m := range s.moves {
			if !m.interrupts {
				w.settle()
			}
			w.disturb(m)
		}
		w.settle()
		w.finish()
	})
}

func (w *world) disturb(m move) {
	w.sequence = w.then(m)
	w.tracef("DISTURBANCE %s", m.name)
	if !m.applies(w) {
		w.fail(violation{0, "a disturbance does not apply"})
	}
	m.apply(w)
	w.run(*gap)
}
