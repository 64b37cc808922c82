"""What a run has exercised. One whose operations mostly fail, or that compares no prediction, has tested too little."""
import collections

ENOUGH_OPERATIONS, ENOUGH_PREDICTIONS = 80, 4


class Summary:
    def __init__(self):
        self.operations = self.succeeded = self.repeated = 0  # without those that the limited user must be refused
        self.predicted_cuts = self.slips = 0
        self.predictions = collections.Counter()  # by the reason why they are void; None: compared
        self.preflights = collections.Counter()  # likewise
        self.verdicts = []  # for each one that has agreed: whether a VM was down, and whether a replica was missing

    @property
    def done(self):
        return self.succeeded + self.repeated

    def lines(self):
        if self.operations:
            yield (f"{self.done} of {self.operations} operations succeeded ({self.done / self.operations:.0%}), "
                   f"{self.repeated} of them when repeated")
        if self.slips:
            yield f"{self.slips} slips made"
        for name, counts in (("predictions", self.predictions), ("preflights", self.preflights)):
            void = {why: count for why, count in counts.items() if why}
            reasons = "; ".join(f"{why}: {count}" for why, count in sorted(void.items()))
            yield f"{counts[None]} {name} compared, {sum(void.values())} void" + (f" ({reasons})" if void else "")
        yield (f"{len(self.verdicts)} verdicts agreed, {sum(down for down, _ in self.verdicts)} with a VM down "
               f"and {sum(missing for _, missing in self.verdicts)} with a replica missing")

    def shortcomings(self):
        if self.operations >= ENOUGH_OPERATIONS and 2 * self.done <= self.operations:
            yield "most operations did not succeed"
        if self.predicted_cuts >= ENOUGH_PREDICTIONS and not self.predictions[None]:
            yield "no prediction was compared"
