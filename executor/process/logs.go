package process

import (
	"cmp"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
)

// Logs are a task's stdout and stderr files, with their rotated predecessors stdout.1, stdout.2 …,
// newest first.
type Logs struct {
	out, err *logStream
}

// LogOptions configure the location and size of logs.
type LogOptions struct {
	// Sandbox may be writable for the task's user: links in it are never followed. It must stay open until Close.
	Sandbox *os.Root
	// Dir is the directory of the files in Sandbox.
	Dir string
	// Segments is the directory that receives a stable hard link to each file; see logSegments.
	Segments string
	// Refuge, if set, is a directory outside Sandbox that stands in for it once the task has removed Segments.
	Refuge string
	Owner  User
	Size   int64 // maximum size of a file in bytes
	Keep   int   // number of files for each of stdout and stderr, including the current one
}

// logStream copies from a pipe to a file.
type logStream struct {
	write *os.File // for the task's processes
	read  *os.File
	file  logSink
	done  chan struct{}
}

// logSink receives the output of a stream.
type logSink interface {
	write([]byte)
	quote() Quote
	unreportedLoss() error
	close() error
}

// discardedLog keeps only the end of a stream, for quotes.
type discardedLog struct{ logTail }

func (*discardedLog) unreportedLoss() error { return nil }
func (*discardedLog) close() error          { return nil }

// OpenLogs creates the files and starts copying to them. Close stops it.
func OpenLogs(o LogOptions) (*Logs, error) {
	return newLogs(func(name string) (logSink, error) { return openLogFile(o, name) })
}

// DiscardLogs returns Logs that have no files, and so need no disk.
func DiscardLogs() (*Logs, error) {
	return newLogs(func(string) (logSink, error) { return new(discardedLog), nil })
}

func newLogs(open func(name string) (logSink, error)) (*Logs, error) {
	out, err := openLogStream(open, "stdout")
	if err != nil {
		return nil, err
	}
	stderr, err := openLogStream(open, "stderr")
	if err != nil {
		return nil, errors.Join(err, out.close(time.Now()))
	}
	return &Logs{out, stderr}, nil
}

// Stdout returns the file for the processes' stdout.
func (l *Logs) Stdout() *os.File { return l.out.write }

// Stderr returns the file for the processes' stderr.
func (l *Logs) Stderr() *os.File { return l.err.write }

// Close closes the executor's write ends, copies the remaining data until all processes have closed the
// pipes or wait has passed, and closes the files.
func (l *Logs) Close(wait time.Duration) error {
	deadline := time.Now().Add(wait)
	return errors.Join(l.out.close(deadline), l.err.close(deadline))
}

// Quotes returns a line of each stream for the message of a failure. Before Close, the latest output may be missing.
func (l *Logs) Quotes() (stdout, stderr Quote) {
	return l.out.file.quote(), l.err.file.quote()
}

// UnreportedLoss returns an error if output was dropped, and its log could not say so. Call it after Close.
func (l *Logs) UnreportedLoss() error {
	return cmp.Or(l.out.file.unreportedLoss(), l.err.file.unreportedLoss())
}

func openLogStream(open func(name string) (logSink, error), name string) (*logStream, error) {
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	r, w, err := pipe()
	if err != nil {
		return nil, errors.Join(err, file.close())
	}
	s := &logStream{write: w, read: r, file: file, done: make(chan struct{})}
	go s.copy()
	return s, nil
}

// copyBufferSize is the maximum size of a read from a pipe.
const copyBufferSize = 32 << 10

// copyBuffers would otherwise be much of a short run's garbage.
var copyBuffers = sync.Pool{New: func() any { return new([copyBufferSize]byte) }}

func (s *logStream) copy() {
	defer close(s.done)
	pooled := copyBuffers.Get().(*[copyBufferSize]byte)
	defer copyBuffers.Put(pooled)
	buf := pooled[:]
	for {
		n, err := s.read.Read(buf)
		s.file.write(buf[:n])
		if errors.Is(err, os.ErrDeadlineExceeded) { // close has stopped waiting
			s.drain(buf)
		}
		if err != nil {
			return
		}
	}
}

// drain reads the data that is in the pipe now, at most a megabyte, while processes still have the pipe
// open. It bypasses Read, which fails after the deadline.
func (s *logStream) drain(buf []byte) {
	pipe, err := s.read.SyscallConn()
	if err != nil {
		return
	}
	_ = pipe.Control(func(fd uintptr) {
		for remaining := 1 << 20; remaining > 0; {
			n, err := syscall.Read(int(fd), buf)
			if errors.Is(err, syscall.EINTR) {
				continue
			}
			if n <= 0 {
				if errors.Is(err, syscall.EAGAIN) {
					s.file.write([]byte("\n[perigee-executor: a process of the task could not be ended; " +
						"what it writes from now on is not kept]\n"))
				}
				return
			}
			s.file.write(buf[:n])
			remaining -= n
		}
	})
}

func (s *logStream) close(deadline time.Time) error {
	s.write.Close()
	err := s.read.SetReadDeadline(deadline)
	<-s.done
	return errors.Join(err, s.read.Close(), s.file.close())
}
