package daemon

import (
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/build"
)

// Executor is the perigee-executor binary that agents run.
type Executor struct {
	*os.File
	SHA256 string // in hexadecimal
	// Loader is the dynamic loader that the executor needs on a machine, or "" if it needs none or that
	// is unknown.
	Loader string
	// Machine is the architecture of the binary, as printed by uname; "" if unknown.
	Machine string
}

// OpenExecutor opens the executor that the configuration names.
func OpenExecutor(c config.Executor) (*Executor, error) {
	path, err := c.Binary()
	if err != nil {
		return nil, fmt.Errorf("find perigee-executor: %w", err)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf(
			"the executor that agents are to run: %w; build it beside this program, or set executor.path", err)
	}
	program, err := io.ReadAll(f)
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("read the executor that agents are to run: %w", err)
	}
	if hasOtherProtocol(program) {
		f.Close()
		return nil, fmt.Errorf("the executor %s is of another release than this scheduler (%s): "+
			"install perigee-executor from the same release, or set executor.path", path, build.Version)
	}
	x := &Executor{File: f, SHA256: fmt.Sprintf("%x", sha256.Sum256(program))}
	x.Loader, x.Machine = inspectELF(f)
	return x, nil
}

// hasOtherProtocol reports whether a program is a build of Perigee that would misread this scheduler's tasks. It says
// nothing about other files, such as a wrapper script.
func hasOtherProtocol(program []byte) bool {
	const module = "github.com/perigee-sched/perigee"
	info, err := buildinfo.Read(bytes.NewReader(program))
	return err == nil && strings.HasPrefix(info.Path, module) && !bytes.Contains(program, []byte(api.ExecutorSignature))
}

// machines lists the architectures that Mesos runs on.
var machines = map[elf.Machine]string{
	elf.EM_X86_64: "x86_64", elf.EM_AARCH64: "aarch64", elf.EM_PPC64: "ppc64le", elf.EM_S390: "s390x",
}

// inspectELF returns the dynamic loader and architecture of a binary; both are "" if it is not an ELF file.
func inspectELF(program io.ReaderAt) (loader, machine string) {
	f, err := elf.NewFile(program)
	if err != nil {
		return "", ""
	}
	for _, segment := range f.Progs {
		if segment.Type == elf.PT_INTERP {
			name, _ := io.ReadAll(segment.Open()) // only for display
			loader = strings.TrimRight(string(name), "\x00")
		}
	}
	return loader, machines[f.Machine]
}
