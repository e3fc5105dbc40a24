package mesos

import (
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"google.golang.org/protobuf/encoding/protowire"
)

// executorIDsPath has the field numbers of Event.offers, Offers.offers and Offer.executor_ids. An offer names all of
// the framework's executors on its agent, so a subscription's first offers name one for each task. Nothing needs them.
var executorIDsPath = []protowire.Number{3, 1, 6}

// eventDecoder decodes events without the executors of offers.
type eventDecoder struct{ buf []byte }

func (d *eventDecoder) decode(record []byte) (*scheduler.Event, error) {
	filtered, err := appendWithout(d.buf[:0], record, executorIDsPath)
	if err != nil {
		return nil, err
	}
	d.buf = filtered
	e := new(scheduler.Event)
	return e, e.Unmarshal(d.buf)
}

// appendWithout appends an encoded message to b, except for the nested field at a path.
func appendWithout(b, message []byte, path []protowire.Number) ([]byte, error) {
	for len(message) > 0 {
		number, typ, size := protowire.ConsumeField(message)
		if size < 0 {
			return b, protowire.ParseError(size)
		}
		field := message[:size]
		message = message[size:]
		switch {
		case number != path[0] || typ != protowire.BytesType:
			b = append(b, field...)
		case len(path) > 1:
			_, _, tagSize := protowire.ConsumeTag(field)
			content, _ := protowire.ConsumeBytes(field[tagSize:])
			b = append(b, field[:len(field)-len(content)]...)
			start := len(b)
			var err error
			if b, err = appendWithout(b, content, path[1:]); err != nil {
				return b, err
			}
			putPaddedVarint(b[start-(len(field)-len(content)-tagSize):start], len(b)-start)
		}
	}
	return b, nil
}

// putPaddedVarint fills b with a varint. Decoders accept one that is longer than necessary, so a length that has shrunk
// can stay in its place.
func putPaddedVarint(b []byte, n int) {
	for i := range b {
		b[i], n = byte(n)|0x80, n>>7
	}
	b[len(b)-1] &^= 0x80
}
