// The source of Init: a PID 1 that reaps orphans. It writes single bytes to REPORT_FD: 0 once it is ready, and then
// the number of each signal but SIGCHLD.
//
// A system call takes its number in AX, and its arguments in DI, SI, DX and R10. It returns its result in AX, and
// preserves the arguments.

#include "textflag.h"

#define SYS_write 1
#define SYS_rt_sigprocmask 14
#define SYS_wait4 61
#define SYS_rt_sigtimedwait 128

#define ALL_SIGNALS -1
#define ANY_CHILD -1
#define REPORT_FD 3
#define SIGCHLD 17
#define SIGSET_SIZE 8
#define WNOHANG 1

// SET is a shorter encoding of MOVQ for a constant that fits into a byte.
#define SET(value, register) PUSHQ $value; POPQ register
#define ZERO(register) XORL register, register

TEXT start(SB), NOSPLIT|NOFRAME, $0
	PUSHQ	$ALL_SIGNALS	// this set stays on top of the stack

	// rt_sigprocmask(SIG_BLOCK, &set, NULL, SIGSET_SIZE). Its result, 0, is the first report.
	ZERO(DI)
	MOVQ	SP, SI
	ZERO(DX)
	SET(SIGSET_SIZE, R10)
	SET(SYS_rt_sigprocmask, AX)
	SYSCALL

report:
	// write(REPORT_FD, &result, 1)
	PUSHQ	AX
	SET(REPORT_FD, DI)
	MOVQ	SP, SI
	SET(1, DX)
	SET(SYS_write, AX)
	SYSCALL
	POPQ	AX

reap:
	// wait4(ANY_CHILD, NULL, WNOHANG, NULL), until it finds no more
	SET(ANY_CHILD, DI)
	ZERO(SI)
	SET(WNOHANG, DX)
	ZERO(R10)
	SET(SYS_wait4, AX)
	SYSCALL
	TESTL	AX, AX
	JGT	reap

	// rt_sigtimedwait(&set, NULL, NULL, SIGSET_SIZE). SI is still NULL.
	MOVQ	SP, DI
	ZERO(DX)
	SET(SIGSET_SIZE, R10)
	MOVL	$SYS_rt_sigtimedwait, AX
	SYSCALL
	TESTL	AX, AX
	JMI	reap	// interrupted
	CMPB	AL, $SIGCHLD
	JEQ	reap
	JMP	report
