package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"iter"
	"strings"
)

// KindOf returns the kind of a record, which is the first segment of its key.
func KindOf(key string) string {
	kind, _, _ := strings.Cut(key, "/")
	return kind
}

// CountKinds counts records by kind, for a Header.
func CountKinds(keys iter.Seq[string]) map[string]uint64 {
	counts := map[string]uint64{}
	for key := range keys {
		counts[KindOf(key)]++
	}
	return counts
}

// Write writes a complete backup. The records must match the counts in h and be in ascending key order. Write does not
// retain a value after the iteration that yields it.
func Write(out io.Writer, h Header, records iter.Seq2[string, []byte]) (Trailer, error) {
	w := &writer{out: out, sum: sha256.New(), compressor: newCompressor()}
	if err := w.write(fileHead(h.format())); err != nil {
		return Trailer{}, err
	}
	if err := w.writeJSON(headerChunk, h); err != nil {
		return Trailer{}, err
	}
	if err := w.writeRecords(records); err != nil {
		return Trailer{}, err
	}
	expected := uint64(0)
	for _, n := range h.Records {
		expected += n
	}
	if w.records != expected {
		return Trailer{}, fmt.Errorf("write backup: there are %d records, and the header counts %d",
			w.records, expected)
	}
	t := Trailer{Records: w.records, Bytes: w.bytes, SHA256: hex.EncodeToString(w.sum.Sum(nil))}
	return t, w.writeJSON(trailerChunk, t)
}

type writer struct {
	out        io.Writer
	sum        hash.Hash
	compressor *compressor
	bytes      int64
	records    uint64
	lastKey    string
}

func (w *writer) write(b []byte) error {
	n, err := w.out.Write(b)
	w.bytes += int64(n)
	w.sum.Write(b[:n])
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}

func (w *writer) writeChunk(kind chunkKind, raw []byte) error {
	compression, content := w.compressor.compress(raw)
	if err := w.write(chunkHead(kind, compression, content)); err != nil {
		return err
	}
	return w.write(content)
}

func (w *writer) writeJSON(kind chunkKind, value any) error {
	b, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("write backup: encode %s: %w", kind, err)
	}
	return w.writeChunk(kind, b)
}

func (w *writer) writeRecords(records iter.Seq2[string, []byte]) error {
	raw := make([]byte, 0, chunkRawBytes+chunkRawBytes/4)
	for key, value := range records {
		if w.records > 0 && key <= w.lastKey {
			return fmt.Errorf("write backup: key %q comes after %q", key, w.lastKey)
		}
		w.lastKey = key
		w.records++
		raw = appendField(appendField(raw, []byte(key)), value)
		if len(raw) < chunkRawBytes {
			continue
		}
		if err := w.writeChunk(recordsChunk, raw); err != nil {
			return err
		}
		raw = raw[:0]
	}
	if len(raw) == 0 {
		return nil
	}
	return w.writeChunk(recordsChunk, raw)
}

func appendField(b, content []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(content))), content...)
}
