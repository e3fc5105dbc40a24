package zk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"
	"google.golang.org/protobuf/encoding/protowire"
)

// A chunk is a sequence of records, sorted by key: key and value, each after its length as a varint. Its
// znode starts with a byte that gives the compression.
const (
	packedPlain = 0
	packedFlate = 1
)

var compressors = sync.Pool{New: func() any {
	w, err := flate.NewWriter(nil, flate.BestSpeed)
	if err != nil {
		panic(err) // only an invalid level gives an error
	}
	return w
}}

// pack compresses raw if that makes it smaller.
func pack(raw []byte) []byte {
	var b bytes.Buffer
	b.Grow(len(raw) / 3) // enough for tasks
	b.WriteByte(packedFlate)
	w := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	w.Reset(&b)
	_, _ = w.Write(raw) // a bytes.Buffer never fails
	_ = w.Close()
	if b.Len() <= len(raw) {
		return b.Bytes()
	}
	return append([]byte{packedPlain}, raw...)
}

// maxUnpacked limits a decompressed znode. A table of a million chunks fits.
const maxUnpacked = 256 << 20

func unpack(b []byte) ([]byte, error) {
	if len(b) == 0 {
		return nil, errors.New("the znode is empty")
	}
	switch b[0] {
	case packedPlain:
		return b[1:], nil
	case packedFlate:
		raw, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(b[1:])), maxUnpacked))
		if err != nil {
			return nil, fmt.Errorf("cannot be decompressed: %w", err)
		}
		return raw, nil
	}
	return nil, fmt.Errorf("has an unknown compression method (%d)", b[0])
}

func appendRecord(b []byte, key string, value []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(key)))
	b = append(b, key...)
	b = binary.AppendUvarint(b, uint64(len(value)))
	return append(b, value...)
}

var errChunk = errors.New("a record does not fit into its chunk")

// parseChunk calls fn for each record of a chunk. It returns fn's error, or errChunk if the chunk is invalid.
func parseChunk(raw []byte, fn func(key string, value []byte) error) error {
	for len(raw) > 0 {
		key, keySize := protowire.ConsumeBytes(raw)
		if keySize < 0 {
			return errChunk
		}
		value, valueSize := protowire.ConsumeBytes(raw[keySize:])
		if valueSize < 0 {
			return errChunk
		}
		if err := fn(string(key), value); err != nil {
			return err
		}
		raw = raw[keySize+valueSize:]
	}
	return nil
}
