import { applyTheme } from '../live/theme.ts';

/* The manual uses the theme that was chosen in the console. */
applyTheme();
