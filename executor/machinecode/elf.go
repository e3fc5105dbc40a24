package machinecode

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// buildELF wraps machine code for amd64 in an in-memory executable, whose name is a path to execute it by.
func buildELF(code []byte) (*os.File, error) {
	if runtime.GOARCH != "amd64" {
		return nil, fmt.Errorf("there is no smaller program for %s", runtime.GOARCH)
	}
	const baseAddr = 0x400000
	header, segment := elf.Header64{}, elf.Prog64{}
	start := uint64(binary.Size(header) + binary.Size(segment))
	header = elf.Header64{
		Ident: [elf.EI_NIDENT]byte{
			0x7f, 'E', 'L', 'F', byte(elf.ELFCLASS64), byte(elf.ELFDATA2LSB), byte(elf.EV_CURRENT),
		},
		Type: uint16(elf.ET_EXEC), Machine: uint16(elf.EM_X86_64), Version: uint32(elf.EV_CURRENT),
		Entry: baseAddr + start,
		Phoff: uint64(binary.Size(header)), Ehsize: uint16(binary.Size(header)),
		Phentsize: uint16(binary.Size(segment)), Phnum: 1,
	}
	segment = elf.Prog64{Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_R | elf.PF_X),
		Vaddr: baseAddr, Paddr: baseAddr,
		Filesz: start + uint64(len(code)), Memsz: start + uint64(len(code)), Align: 0x1000}
	var text bytes.Buffer
	for _, chunk := range []any{header, segment, code} {
		if err := binary.Write(&text, binary.LittleEndian, chunk); err != nil {
			return nil, err
		}
	}
	fd, err := unix.MemfdCreate("perigee", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd) // a file that is open for writing cannot be executed
	if _, err := unix.Write(fd, text.Bytes()); err != nil {
		return nil, err
	}
	readOnly, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", fd), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	return os.NewFile(uintptr(readOnly), fmt.Sprint("/proc/self/fd/", readOnly)), err
}
