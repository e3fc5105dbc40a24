package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/klauspost/compress/flate"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// Limits of a block of events. The time limit lets queries find blocks by time.
const (
	maxBlockEvents = 256
	maxBlockBytes  = 64 << 10
	maxBlockSpan   = 10 * 60 * 1000 // ms
)

// block is a stored sequence of consecutive events.
type block struct {
	k           int64
	first, last engine.EventID
	count       int
	terms       []string
	jobs        []string // jobs of its events
	body        []byte
}

// Prefixes of the search terms of events.
const (
	typePrefix   = "y"
	jobPrefix    = "j"
	hostPrefix   = "h"
	agentPrefix  = "a"
	objectPrefix = "o"
	taskPrefix   = "t"
)

// packer builds blocks and reuses its buffers.
type packer struct {
	out    bytes.Buffer
	writer *flate.Writer
	raw    []byte
	event  []byte
	seen   map[eventTerm]bool
}

// buildBlocks splits events of one incarnation into blocks.
func (p *packer) buildBlocks(events []engine.Published) ([]block, error) {
	var all []block
	for len(events) > 0 {
		b, n, err := p.buildBlock(events)
		if err != nil {
			return nil, err
		}
		all = append(all, b)
		events = events[n:]
	}
	return all, nil
}

// buildBlock builds a block from as many leading events as fit, and returns their number.
func (p *packer) buildBlock(events []engine.Published) (b block, n int, err error) {
	if p.writer == nil {
		p.writer, _ = flate.NewWriter(nil, flate.BestSpeed)
		p.seen = map[eventTerm]bool{}
	}
	p.raw, b.terms = p.raw[:0], make([]string, 0, len(p.seen))
	clear(p.seen)
	b.first = events[0].ID
	low, high := events[0].Event.At, events[0].Event.At
	for ; n < len(events) && n < maxBlockEvents && len(p.raw) < maxBlockBytes; n++ {
		e := events[n]
		low, high = min(low, e.Event.At), max(high, e.Event.At)
		if n > 0 && high-low > maxBlockSpan {
			break
		}
		if err := p.add(b.first.Index, e); err != nil {
			return b, 0, err
		}
		p.addTerms(&b, e.Event)
	}
	b.last, b.count = events[n-1].ID, n
	oldest := events[0].Event.At
	for _, e := range events[:n] {
		oldest = min(oldest, e.Event.At)
	}
	b.k = keyOf(oldest, int64(b.first.Index<<7)+int64(b.first.Ordinal))
	p.out.Reset()
	p.out.WriteByte(deflated)
	p.writer.Reset(&p.out)
	p.writer.Write(p.raw)
	p.writer.Close()
	b.body = bytes.Clone(p.out.Bytes())
	if len(b.body) > len(p.raw) {
		b.body = append([]byte{plain}, p.raw...)
	}
	return b, n, nil
}

// add appends an event: its index relative to the block's first, its ordinal, its size and its encoding.
func (p *packer) add(first uint64, e engine.Published) error {
	data, err := deterministic.MarshalAppend(p.event[:0], e.Event)
	if err != nil {
		return fmt.Errorf("encode event %s for history: %w", e.ID, err)
	}
	p.raw = binary.AppendUvarint(p.raw, e.ID.Index-first)
	p.raw = binary.AppendUvarint(p.raw, uint64(e.ID.Ordinal))
	p.raw = binary.AppendUvarint(p.raw, uint64(len(data)))
	p.raw, p.event = append(p.raw, data...), data
	return nil
}

// addTerms adds the search terms of an event to its block.
func (p *packer) addTerms(b *block, e *record.Event) {
	for _, t := range eventTerms(e) {
		if t.text == "" || p.seen[t] {
			continue
		}
		p.seen[t] = true
		b.terms = append(b.terms, t.String())
		if t.kind == jobPrefix {
			b.jobs = append(b.jobs, t.text)
		}
	}
}

// eventTerm is a search term. A block has the terms of all its events.
type eventTerm struct{ kind, text string }

func (t eventTerm) String() string { return hashTerm(t.kind, t.text) }

func eventTerms(e *record.Event) [8]eventTerm {
	return [...]eventTerm{{typePrefix, e.Type}, {typePrefix, typeFamily(e.Type)}, {jobPrefix, e.Job},
		{taskPrefix, e.Task}, {hostPrefix, e.Host},
		{agentPrefix, e.Agent}, {actorPrefix, e.Actor}, {objectPrefix, e.Object}}
}

// typeFamily returns the pattern for all types of the same subject, such as deploy.*.
func typeFamily(typ string) string {
	subject, _, _ := strings.Cut(typ, ".")
	return subject + ".*"
}

var errCorruptBlock = errors.New("a block of events in history is damaged")

// unpackBlock returns the events of a block, oldest first.
func unpackBlock(incarnation string, firstIndex uint64, body []byte) ([]engine.Published, error) {
	raw, err := unpack(body)
	if err != nil {
		return nil, err
	}
	var out []engine.Published
	for len(raw) > 0 {
		var numbers [3]uint64
		for i := range numbers {
			n, size := binary.Uvarint(raw)
			if size <= 0 {
				return nil, errCorruptBlock
			}
			numbers[i], raw = n, raw[size:]
		}
		if numbers[2] > uint64(len(raw)) {
			return nil, errCorruptBlock
		}
		e := new(record.Event)
		if err := migrate.Unmarshal(raw[:numbers[2]], e); err != nil {
			return nil, fmt.Errorf("%w: %w", errCorruptBlock, err)
		}
		raw = raw[numbers[2]:]
		id := engine.EventID{Incarnation: incarnation, Index: firstIndex + numbers[0], Ordinal: int(numbers[1])}
		out = append(out, engine.Published{ID: id, Event: e})
	}
	return out, nil
}
