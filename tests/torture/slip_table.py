"""The slips of an administrator. A new one is a function, which gets a SlipRun, and a row here."""
import dataclasses
from collections.abc import Callable, Collection

from advice_slips import FINDINGS, printed_command
from backup_slips import DAMAGES, damaged_repository
from line_slips import PLACES, avoid_rule, commented_line, mistyped_line
from storage_slips import REUSES, WITHOUT_MOUNT, attached_twice, renumbered_lun, reused_id, unmounted, wrong_shared_flag


@dataclasses.dataclass(frozen=True)
class Slip:
    function: Callable
    variants: Collection[str]
    known_faults: Collection[str] = ()  # variants that the product does not handle yet; they run only when named
    shares_vm: bool = False  # with the next such slip of its round

    @property
    def drawn(self):
        return [variant for variant in self.variants if variant not in self.known_faults]


SLIPS = {slip.function.__name__: slip for slip in (
    Slip(mistyped_line, PLACES, shares_vm=True),
    Slip(commented_line, PLACES, shares_vm=True),
    Slip(unmounted, WITHOUT_MOUNT),
    Slip(attached_twice, ("same_node", "other_node", "hot_plug", "copied_file", "second_storage",
                          "by_path", "stopped_owner")),
    Slip(wrong_shared_flag, ("forgotten_with_job", "forgotten_with_migration", "set_with_ha", "set_with_migration")),
    Slip(reused_id, REUSES),
    Slip(damaged_repository, DAMAGES),
    Slip(printed_command, FINDINGS),
    Slip(avoid_rule, ("other_node", "not_strict", "own_node")),
    Slip(renumbered_lun, ("start", "failover")),
)}
