package file

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// Small files of a journal. epoch and manifest end in a line with the CRC-32C of the lines above, and are
// always replaced as a whole.
const (
	layoutFile   = "LAYOUT"
	epochFile    = "epoch"
	manifestFile = "manifest"
	markFile     = "acknowledged"
)

const checksumFormat = "crc32c %08x\n"

// writeChecked atomically writes body to path, followed by a checksum line.
func writeChecked(d disk, path string, body []byte) error {
	return writeAtomic(d, path, append(body, fmt.Sprintf(checksumFormat, checksum(0, body))...))
}

// readChecked reads a file written by writeChecked, verifies its checksum and returns its body.
func readChecked(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil, corruptf(path, 0, "the file is missing")
	}
	if err != nil {
		return nil, err
	}
	i := bytes.LastIndex(b, []byte("crc32c "))
	if i < 0 || fmt.Sprintf(checksumFormat, checksum(0, b[:i])) != string(b[i:]) {
		return nil, corruptf(path, 0, "the content does not match its checksum")
	}
	return b[:i], nil
}

func writeEpoch(d disk, dir string, epoch uint64) error {
	return writeChecked(d, filepath.Join(dir, epochFile), fmt.Appendf(nil, "epoch %d\n", epoch))
}

func readEpoch(dir string) (uint64, error) {
	path := filepath.Join(dir, epochFile)
	b, err := readChecked(path)
	if err != nil {
		return 0, err
	}
	var epoch uint64
	if _, err := fmt.Sscanf(string(b), "epoch %d\n", &epoch); err != nil {
		return 0, corruptf(path, 0, "does not hold an epoch")
	}
	return epoch, nil
}

// manifest lists the valid snapshots, newest first, at most two.
type manifest struct {
	Snapshots []snapshotRef `json:"snapshots"`
}

type snapshotRef struct {
	File    string `json:"file"`
	Index   uint64 `json:"index"` // of the last entry it includes
	Records uint64 `json:"records"`
	Bytes   int64  `json:"bytes"`
}

// firstNeeded returns the index of the first entry that must be kept.
func (m manifest) firstNeeded() uint64 {
	if len(m.Snapshots) < 2 {
		return 1
	}
	return m.Snapshots[1].Index + 1
}

func (m manifest) write(d disk, dir string) error {
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	return writeChecked(d, filepath.Join(dir, manifestFile), append(b, '\n'))
}

func readManifest(dir string) (manifest, error) {
	var m manifest
	path := filepath.Join(dir, manifestFile)
	b, err := readChecked(path)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, corruptf(path, 0, "cannot be decoded: %v", err)
	}
	return m, nil
}

// mark records how far appends were acknowledged. It is written after each append but never synced: exact
// after a killed process, perhaps out of date after a power cut, but never ahead. So damage to an
// acknowledged group at the end of the log is not mistaken for a torn write.
type mark struct {
	segment uint64 // number of the segment
	offset  uint64 // offset in the segment after the last acknowledged frame
	next    uint64 // index of the next entry
}

const markBytes = 28

func (m mark) encode(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b[:0], m.segment)
	b = binary.LittleEndian.AppendUint64(b, m.offset)
	b = binary.LittleEndian.AppendUint64(b, m.next)
	return binary.LittleEndian.AppendUint32(b, checksum(0, b))
}

// readMark returns the zero mark, which guarantees nothing, if there is no readable one.
func readMark(dir string) mark {
	b, err := os.ReadFile(filepath.Join(dir, markFile))
	if err != nil || len(b) != markBytes || checksum(0, b[:24]) != binary.LittleEndian.Uint32(b[24:]) {
		return mark{}
	}
	return mark{
		segment: binary.LittleEndian.Uint64(b),
		offset:  binary.LittleEndian.Uint64(b[8:]),
		next:    binary.LittleEndian.Uint64(b[16:]),
	}
}
