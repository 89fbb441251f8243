#include "textflag.h"

#define CLOCK_MONOTONIC 1

TEXT ·hookRuntime(SB), NOSPLIT, $0-0
	MOVQ runtime·vdsoClockgettimeSym(SB), AX
	MOVQ AX, ·vdso(SB)
	LEAQ ·slewedClock(SB), AX
	MOVQ AX, runtime·vdsoClockgettimeSym(SB)
	RET

// The clock's ID is in DI, and SI points to the timespec.
TEXT ·slewedClock(SB), NOSPLIT|NOFRAME, $0-0
	MOVQ ·vdso(SB), AX
	CMPL DI, $CLOCK_MONOTONIC
	JEQ  monotonic
	JMP  AX

monotonic:
	PUSHQ SI // this also aligns the stack
	CALL  AX
	POPQ  SI

	// now = seconds*1e9 + nanoseconds
	MOVQ   $1000000000, R8
	MOVQ   0(SI), CX
	IMULQ  R8, CX
	ADDQ   8(SI), CX

	// now += (now-start) / divisor
	MOVQ  CX, AX
	SUBQ  ·start(SB), AX
	CQO
	IDIVQ ·divisor(SB)
	ADDQ  CX, AX

	// seconds, nanoseconds = now/1e9, now%1e9
	CQO
	IDIVQ R8
	MOVQ  AX, 0(SI)
	MOVQ  DX, 8(SI)
	XORL  AX, AX
	RET
