package process

import (
	"bufio"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// ExplainExecError replaces a misleading execve error with its real cause. For example, Linux also returns "no such
// file or directory" for a script whose interpreter is missing.
func ExplainExecError(path string, err error) error {
	if errors.Is(err, unix.E2BIG) {
		return fmt.Errorf("%w: the variables and arguments are too large together; put some in files", err)
	}
	if size, _ := unix.Getxattr(path, "security.capability", nil); size > 0 && errors.Is(err, unix.EPERM) {
		return errors.New("its file has a capability that the task lacks, such as NET_RAW: add that to capabilities")
	}
	f, readErr := os.Open(path)
	if readErr != nil {
		return err
	}
	defer f.Close()
	if info, statErr := f.Stat(); statErr == nil && errors.Is(err, unix.EACCES) && info.Mode()&0o111 == 0 {
		return errors.New("it is not executable: run chmod +x on it when you build the image")
	}
	firstLine, _ := bufio.NewReader(io.LimitReader(f, 256)).ReadString('\n')
	switch script := strings.HasPrefix(firstLine, "#!"); {
	case script && errors.Is(err, unix.ENOENT):
		return explainScriptError(firstLine, err)
	case strings.HasPrefix(firstLine, elf.ELFMAG):
		return explainELFError(f, err)
	case !script && errors.Is(err, unix.ENOEXEC):
		return errors.New("it is neither a program nor a script that begins with #!, such as #!/bin/sh")
	}
	return err
}

// explainScriptError explains ENOENT for a script, given its shebang line.
func explainScriptError(line string, err error) error {
	words := strings.Fields(line[len("#!"):])
	switch {
	case len(words) == 0:
		return err
	case strings.HasSuffix(line, "\r\n"):
		return errors.New("its lines end as on Windows, with a carriage return: convert it, for example with dos2unix")
	}
	return fmt.Errorf("its first line names %s, which does not exist", words[0])
}

// explainELFError explains an error for an ELF binary: a foreign architecture or a missing dynamic loader.
func explainELFError(f io.ReaderAt, err error) error {
	program, readErr := elf.NewFile(f)
	if readErr != nil {
		return err
	}
	if errors.Is(err, unix.ENOEXEC) {
		return fmt.Errorf("it is a program for another machine, %s",
			strings.TrimPrefix(program.Machine.String(), "EM_"))
	}
	for _, p := range program.Progs {
		if p.Type != elf.PT_INTERP || !errors.Is(err, unix.ENOENT) {
			continue
		}
		loader, _ := io.ReadAll(io.LimitReader(p.Open(), unix.PathMax))
		return fmt.Errorf("it needs %s, which does not exist: link it statically, or build it for this C library",
			strings.TrimRight(string(loader), "\x00"))
	}
	return err
}
