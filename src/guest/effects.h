#pragma once
#include "guest/operation/undo.h"

/* How each kind of effect is undone or completed. Put it into GuestCall.undo. */
extern const UndoTable guest_effects;
