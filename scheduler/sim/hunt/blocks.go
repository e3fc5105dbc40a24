package hunt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"runtime/coverage"
)

// countBlocks runs f, and returns how many basic blocks it has executed in the packages that were built with
// -cover -covermode=atomic. It returns 0 in other programs and in tests, where the runtime does not offer the counters.
func countBlocks(f func()) int {
	if coverage.ClearCounters() != nil {
		f()
		return 0
	}
	f()
	var file bytes.Buffer
	if err := coverage.WriteCounters(&file); err != nil {
		panic(err)
	}
	return must(sumCounters(&file))
}

// counterHeader is the start of a file of coverage counters, as Go's package internal/coverage defines it.
type counterHeader struct {
	_         [4]byte // magic
	Version   uint32
	_         [16]byte // hash
	Encoding  uint8
	_         [7]byte
	Functions uint64
	// The sizes of two tables that follow.
	StringBytes, ArgumentBytes uint32
}

// sumCounters adds up a file of coverage counters.
func sumCounters(file *bytes.Buffer) (sum int, err error) {
	const version, varints = 1, 2
	var header counterHeader
	if err := binary.Read(file, binary.LittleEndian, &header); err != nil {
		return 0, fmt.Errorf("read coverage counters: %w", err)
	}
	if header.Version != version || header.Encoding != varints {
		return 0, fmt.Errorf("coverage counters have version %d and encoding %d: adapt sumCounters to this Go release",
			header.Version, header.Encoding)
	}
	file.Next(int(header.StringBytes + header.ArgumentBytes))
	next := func() (n uint64) {
		if err == nil {
			n, err = binary.ReadUvarint(file)
		}
		return n
	}
	for range header.Functions {
		counters, _, _ := next(), next(), next() // and the numbers of the package and the function
		for range counters {
			sum += int(next())
		}
	}
	if err != nil {
		return 0, fmt.Errorf("read coverage counters: %w", err)
	}
	return sum, nil
}
