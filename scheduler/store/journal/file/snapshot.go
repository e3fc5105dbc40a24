package file

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// A snapshot file is a header followed by blocks of whole records.
//
//	 0  "PERIGSNP"
//	 8  fileVersion, 4 bytes
//	12  salt, 4 bytes
//	16  index of the last entry it includes, 8 bytes
//	24  CRC-32C of the 24 bytes before, 4 bytes
//
// A block is the length of its payload (4 bytes), the payload's salted CRC-32C (4 bytes), and the
// payload: for each record, the key and the value, each after its length as a varint. The manifest has
// the file's length and number of records.
const (
	snapshotMagic       = "PERIGSNP"
	snapshotHeaderBytes = 28
	snapshotPattern     = "snapshot-*"
	blockHeaderBytes    = 8
	blockBytes          = 64 << 10
	maxBlockBytes       = 64 << 20

	// syncBytes limits how long a concurrent append may have to wait: the file system writes a snapshot's
	// data before it commits anything else.
	syncBytes = 1 << 20
)

type snapshotWriter struct {
	file    handle
	ref     snapshotRef
	salt    uint32
	block   []byte // header and payload so far
	lastKey string
	synced  int64
}

// writeSnapshot durably writes src to a file in dir under its final name.
func writeSnapshot(ctx context.Context, d disk, dir string, src journal.Source) (snapshotRef, error) {
	w := &snapshotWriter{
		salt: rand.Uint32(), ref: snapshotRef{Index: src.Index(), File: fmt.Sprintf("snapshot-%016d", src.Index())},
	}
	path := filepath.Join(dir, w.ref.File)
	var err error
	w.file, err = d.open(path+tmpSuffix, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	if err != nil {
		return w.ref, err
	}
	err = w.write(ctx, src)
	if closeErr := w.file.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = commitTemp(d, path)
	}
	if err != nil {
		_ = d.remove(path + tmpSuffix) // if this fails, the next Lead removes it
	}
	return w.ref, err
}

func (w *snapshotWriter) write(ctx context.Context, src journal.Source) error {
	header := make([]byte, snapshotHeaderBytes)
	copy(header, snapshotMagic)
	binary.LittleEndian.PutUint32(header[8:], fileVersion)
	binary.LittleEndian.PutUint32(header[12:], w.salt)
	binary.LittleEndian.PutUint64(header[16:], w.ref.Index)
	binary.LittleEndian.PutUint32(header[24:], checksum(0, header[:24]))
	if err := w.flush(header); err != nil {
		return err
	}
	w.block = make([]byte, blockHeaderBytes, 2*blockBytes)
	for key, value := range src.Records("") {
		if w.ref.Records > 0 && key <= w.lastKey {
			return fmt.Errorf("key %q comes after %q", key, w.lastKey)
		}
		w.lastKey = key
		w.ref.Records++
		w.block = binary.AppendUvarint(w.block, uint64(len(key)))
		w.block = append(w.block, key...)
		w.block = binary.AppendUvarint(w.block, uint64(len(value)))
		w.block = append(w.block, value...)
		if len(w.block) < blockBytes {
			continue
		}
		if err := w.flushBlock(ctx); err != nil {
			return err
		}
	}
	if err := w.flushBlock(ctx); err != nil {
		return err
	}
	return w.file.Sync()
}

func (w *snapshotWriter) flushBlock(ctx context.Context) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	payload := w.block[blockHeaderBytes:]
	if len(payload) > maxBlockBytes {
		return fmt.Errorf("record %q is too big", w.lastKey)
	}
	if len(payload) == 0 {
		return nil
	}
	binary.LittleEndian.PutUint32(w.block, uint32(len(payload)))
	binary.LittleEndian.PutUint32(w.block[4:], checksum(w.salt, payload))
	if err := w.flush(w.block); err != nil {
		return err
	}
	w.block = w.block[:blockHeaderBytes]
	if w.ref.Bytes-w.synced < syncBytes {
		return nil
	}
	w.synced = w.ref.Bytes
	return w.file.Sync()
}

func (w *snapshotWriter) flush(b []byte) error {
	n, err := w.file.WriteAt(b, w.ref.Bytes)
	w.ref.Bytes += int64(n)
	return err
}

// readSnapshot calls fn for each record. It verifies the whole snapshot first, so that after an error the caller can
// use another snapshot.
func readSnapshot(ctx context.Context, dir string, ref snapshotRef, fn func(key string, value []byte) error) error {
	records := uint64(0)
	count := func(string, []byte) error { records++; return nil }
	if err := scanSnapshot(ctx, dir, ref, count); err != nil {
		return err
	}
	path := filepath.Join(dir, ref.File)
	if records != ref.Records {
		return corruptf(path, ref.Bytes, "holds %d records, the manifest says %d", records, ref.Records)
	}
	if err := scanSnapshot(ctx, dir, ref, fn); err != nil {
		return &replayError{err}
	}
	return nil
}

// replayError is an error that occurred after records were delivered, so no other snapshot can be used.
type replayError struct{ error }

func (e *replayError) Unwrap() error { return e.error }

// scanSnapshot reads a snapshot block by block and calls fn for each record.
func scanSnapshot(ctx context.Context, dir string, ref snapshotRef, fn func(key string, value []byte) error) error {
	path := filepath.Join(dir, ref.File)
	f, err := os.Open(path)
	if os.IsNotExist(err) {
		return corruptf(path, 0, "the file is missing")
	}
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	defer f.Close()
	in := bufio.NewReaderSize(f, 1<<20)
	header := make([]byte, snapshotHeaderBytes)
	if _, err := io.ReadFull(in, header); err != nil && !isEOF(err) {
		return fmt.Errorf("read snapshot: %w", err)
	}
	if string(header[:8]) != snapshotMagic || checksum(0, header[:24]) != binary.LittleEndian.Uint32(header[24:]) ||
		binary.LittleEndian.Uint64(header[16:]) != ref.Index {
		return corruptf(path, 0, "this is not the header of snapshot %d", ref.Index)
	}
	salt := binary.LittleEndian.Uint32(header[12:])
	var block []byte
	for at := int64(snapshotHeaderBytes); at < ref.Bytes; at += blockHeaderBytes + int64(len(block)) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if block, err = readBlock(in, salt, block); err != nil {
			if errors.Is(err, errBlock) {
				return corruptf(path, at, "%v", err)
			}
			return fmt.Errorf("read snapshot: %w", err)
		}
		if err := parseBlock(block, fn); err != nil {
			if errors.Is(err, errBlock) {
				return corruptf(path, at, "%v", err)
			}
			return err
		}
	}
	return nil
}

var errBlock = errors.New("a block of records is damaged")

// readBlock reads the next block into b and returns its payload.
func readBlock(in io.Reader, salt uint32, b []byte) ([]byte, error) {
	var header [blockHeaderBytes]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return nil, wrapEOF(err)
	}
	size := int(binary.LittleEndian.Uint32(header[:]))
	if size > maxBlockBytes {
		return nil, fmt.Errorf("%w: it claims %d bytes", errBlock, size)
	}
	if cap(b) < size {
		b = make([]byte, size)
	}
	b = b[:size]
	if _, err := io.ReadFull(in, b); err != nil {
		return nil, wrapEOF(err)
	}
	if checksum(salt, b) != binary.LittleEndian.Uint32(header[4:]) {
		return nil, fmt.Errorf("%w: it does not match its checksum", errBlock)
	}
	return b, nil
}

func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// wrapEOF turns an early end of the file into errBlock. Other errors are read errors of the disk.
func wrapEOF(err error) error {
	if isEOF(err) {
		return fmt.Errorf("%w: the file ends early", errBlock)
	}
	return err
}

func parseBlock(b []byte, fn func(key string, value []byte) error) error {
	for len(b) > 0 {
		key, keySize := protowire.ConsumeBytes(b)
		if keySize < 0 {
			return fmt.Errorf("%w: a key does not fit", errBlock)
		}
		value, valueSize := protowire.ConsumeBytes(b[keySize:])
		if valueSize < 0 {
			return fmt.Errorf("%w: the value of %q does not fit", errBlock, key)
		}
		if err := fn(string(key), value); err != nil {
			return err
		}
		b = b[keySize+valueSize:]
	}
	return nil
}
