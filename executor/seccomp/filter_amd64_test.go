package seccomp

import (
	"debug/elf"
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestX32CallsAreFiltered(t *testing.T) {
	const execve, kexecLoad = 520, 528
	for number, want := range map[uintptr]unix.Errno{
		unix.SYS_READ: allowed, execve: allowed, unix.SYS_UNSHARE: unix.EPERM, kexecLoad: unix.EPERM, 548: unix.ENOSYS,
	} {
		require.Equal(t, want, try(t, Filter(0), x32Bit|number, 0), "call %d", number)
	}
}

func TestI386ProgramsRunAndAreFiltered(t *testing.T) {
	const getresuid, unshare = 165, 310 // on amd64, the first number is denied and the second is allowed
	for number, want := range map[uint32]unix.Errno{getresuid: allowed, unshare: unix.EPERM, 520: unix.ENOSYS} {
		cmd := exec.Command(writeI386(t, number))
		var err error
		filtered(t, Filter(0), func() { err = cmd.Run() })
		if errors.Is(err, unix.ENOEXEC) {
			t.Skip("this kernel doesn't run 32-bit programs")
		}
		require.Equal(t, int(want), cmd.ProcessState.ExitCode(), "call %d: %v", number, err)
	}
}

// writeI386 writes a program that tries one call and exits with its error number. Cross-compiling takes much longer.
func writeI386(t *testing.T, number uint32) string {
	const base, headerSize, segmentSize = 0x8048000, 52, 32
	var file []byte
	for _, part := range []any{
		elf.Header32{
			Ident: [16]byte{0x7f, 'E', 'L', 'F', 1, 1, 1}, Type: uint16(elf.ET_EXEC), Machine: uint16(elf.EM_386),
			Entry: base + headerSize + segmentSize, Phoff: headerSize, Phentsize: segmentSize, Phnum: 1,
		},
		elf.Prog32{
			Type: uint32(elf.PT_LOAD), Vaddr: base, Filesz: 4096, Memsz: 4096, Flags: uint32(elf.PF_R | elf.PF_X),
		},
		byte(0xb8), number, // mov eax
		byte(0xb9), uint32(dryRun), // mov ecx
		[]byte{0xcd, 0x80, 0xf7, 0xd8, 0x89, 0xc3},       // int 0x80; neg eax; mov ebx, eax
		[]byte{0x31, 0xc9, 0xb8, 1, 0, 0, 0, 0xcd, 0x80}, // xor ecx, ecx; mov eax, SYS_exit; int 0x80
	} {
		var err error
		file, err = binary.Append(file, binary.LittleEndian, part)
		require.NoError(t, err)
	}
	path := filepath.Join(t.TempDir(), "i386")
	require.NoError(t, os.WriteFile(path, file, 0o755))
	return path
}
